from jobs import PAUSE_SECONDS, serve
from kafka import ConsumerRebalanceListener, KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError


def produce(job, value):
    producer = KafkaProducer(bootstrap_servers=job.servers.split(","))
    while not job.stopped.is_set():
        try:
            producer.send(job.topic, value).get()
            job.say("sent", len(value))
        except KafkaError as error:
            job.say("error", repr(error))
        job.pause()
    producer.close()


def consume(job, group, start, commits):
    class Listener(ConsumerRebalanceListener):
        def on_partitions_assigned(self, assigned):
            job.say("assigned", len(assigned))

        def on_partitions_revoked(self, revoked):
            pass

    consumer = KafkaConsumer(
        bootstrap_servers=job.servers.split(","), group_id=group, auto_offset_reset=start, enable_auto_commit=commits
    )
    consumer.subscribe([job.topic], listener=Listener())
    while not job.stopped.is_set():
        for partition, [record] in consumer.poll(PAUSE_SECONDS * 1000, max_records=1).items():
            if not job.process(record.offset):
                consumer.seek(partition, record.offset)
                job.pause()
    consumer.close()


if __name__ == "__main__":
    serve(produce, consume)
