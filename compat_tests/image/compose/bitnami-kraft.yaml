# Bitnami's variables, volume and paths. The init step passes a record through the console tools.
services:
  kafka:
    image: docker.io/bitnami/kafka:3.7
    ports: ["9094:9094"]
    volumes: ["data:/bitnami"]
    environment:
      - KAFKA_ENABLE_KRAFT=yes
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,EXTERNAL://localhost:9094
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
    healthcheck:
      test: [CMD-SHELL, "kafka-topics.sh --bootstrap-server localhost:9092 --list"]

  seed:
    image: docker.io/bitnami/kafka:3.7
    depends_on:
      kafka: {condition: service_healthy}
    working_dir: /opt/bitnami/kafka/bin
    command:
      - bash
      - -ec
      - |
        echo hello | ./kafka-console-producer.sh --bootstrap-server kafka:9092 --topic seed
        ./kafka-console-consumer.sh --bootstrap-server kafka:9092 --topic seed --from-beginning --max-messages 1 | grep hello

volumes:
  data:
