# Confluent's broker without ZooKeeper. A mounted script prepares the storage, as older versions needed.
services:
  broker:
    image: confluentinc/cp-kafka:7.3.0
    hostname: broker
    ports: ["9092:9092"]
    env_file: confluent-kraft.env
    volumes: ["./confluent-kraft.sh:/tmp/prepare.sh:ro"]
    user: root
    command: bash -c 'bash /tmp/prepare.sh && /etc/confluent/docker/run'
    healthcheck:
      test: kafka-topics --bootstrap-server broker:29092 --list
