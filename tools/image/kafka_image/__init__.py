"""What the image adds to pykbroker. It lies at /opt/kafka/libs there, so its modules import each other relatively.

start.py, settings.py   /etc/kafka/docker/run (Kafka: the scripts in docker/, KafkaDockerWrapper)
scripts.py, topics.py   /opt/kafka/bin/*.sh, as far as health checks and init steps need them
"""
