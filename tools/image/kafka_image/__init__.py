"""The image's additions to pykbroker. They are installed in /opt/kafka/libs, so they use relative imports.

start.py, settings.py   /etc/kafka/docker/run (Kafka: the scripts in docker/, KafkaDockerWrapper)
scripts.py, topics.py   /opt/kafka/bin/*.sh, as far as health checks and init steps need them
"""
