import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener
from aiokafka.errors import KafkaError
from jobs import PAUSE_SECONDS, serve


async def produce(job, value):
    async with AIOKafkaProducer(bootstrap_servers=job.servers) as producer:
        while not job.stopped.is_set():
            try:
                await producer.send_and_wait(job.topic, value)
                job.say("sent", len(value))
            except KafkaError as error:
                job.say("error", repr(error))
            await asyncio.sleep(PAUSE_SECONDS)


async def consume(job, group, start, commits):
    class Listener(ConsumerRebalanceListener):
        def on_partitions_assigned(self, assigned):
            job.say("assigned", len(assigned))

        def on_partitions_revoked(self, revoked):
            pass

    consumer = AIOKafkaConsumer(
        bootstrap_servers=job.servers, group_id=group, auto_offset_reset=start, enable_auto_commit=commits
    )
    consumer.subscribe([job.topic], listener=Listener())
    async with consumer:
        while not job.stopped.is_set():
            records = await consumer.getmany(timeout_ms=int(PAUSE_SECONDS * 1000), max_records=1)
            for partition, [record] in records.items():
                if not job.process(record.offset):
                    consumer.seek(partition, record.offset)
                    await asyncio.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    serve(lambda *arguments: asyncio.run(produce(*arguments)), lambda *arguments: asyncio.run(consume(*arguments)))
