# Confluent's broker with ZooKeeper and the schema registry, their usual health checks, and an init step.
services:
  zookeeper:
    image: confluentinc/cp-zookeeper:7.6.0
    environment:
      ZOOKEEPER_CLIENT_PORT: 32181
    healthcheck:
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/localhost/32181; echo srvr >&3; grep Mode <&3"]

  kafka:
    image: confluentinc/cp-kafka:${CONFLUENT_VERSION:-7.6.0}
    depends_on:
      zookeeper: {condition: service_healthy}
    ports: ["9092:9092"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:32181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    volumes: ["data:/var/lib/kafka/data"]
    healthcheck:
      test: [CMD, kafka-broker-api-versions, --bootstrap-server, "localhost:9092"]

  registry:
    image: confluentinc/cp-schema-registry:7.6.0
    depends_on: [kafka]
    environment:
      SCHEMA_REGISTRY_HOST_NAME: registry
      SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: PLAINTEXT://kafka:29092
    healthcheck:
      test: python3 -c "import urllib.request as r; r.urlopen('http://localhost:8081/subjects')"

  topics:
    image: confluentinc/cp-kafka:7.6.0
    depends_on: [kafka, application]
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        cub kafka-ready -b kafka:29092 1 90
        for name in orders payments; do
          kafka-topics --bootstrap-server kafka:29092 --create --if-not-exists --topic $$name --partitions 2
        done

  application:
    build: .

volumes:
  data:
