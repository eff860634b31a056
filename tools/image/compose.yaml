# docker compose -f tools/image/compose.yaml up
# Clients on this machine use localhost:9092, other services kafka:19092.
# With PYKBROKER_HTTP_TOKEN set, the page is at http://localhost:9080.
name: pykbroker

services:
  kafka:
    image: pykbroker
    build:
      context: ../..
      dockerfile: tools/image/Dockerfile
    pull_policy: build
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9080:9080
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: HOST://:9092,SERVICES://:19092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,SERVICES://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,SERVICES:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: SERVICES
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      PYKBROKER_HTTP_TOKEN: ${PYKBROKER_HTTP_TOKEN:-}
    volumes:
      - data:/var/lib/kafka/data
    healthcheck:
      test: /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092
      interval: 5s

  topics:
    image: pykbroker
    pull_policy: never
    depends_on:
      kafka:
        condition: service_healthy
    command: >
      /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:19092
      --create --if-not-exists --topic orders --partitions 3

volumes:
  data:
