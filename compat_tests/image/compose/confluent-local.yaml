# confluent-local fills in each missing variable. Its init step writes to the working directory.
services:
  kafka:
    image: confluentinc/confluent-local:7.6.0
    ports: ["19092:9092"]
    environment:
      CLUSTER_ID: AAECAwQFBgcICQoLDA0ODw==
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:19092
      KAFKA_LOG_SEGMENT_BYTES: 10000
  init:
    image: confluentinc/cp-kafka:7.6.0
    entrypoint: [sh, -ec]
    command:
      - |
        test "$$PWD $$LANG" = "$$HOME C.UTF-8"
        echo client.id=init > client.properties
        kafka-cluster cluster-id -b kafka:29092 -c client.properties | grep -F DA0ODw==
        echo hi | kafka-console-producer --bootstrap-server kafka:29092 --topic a --producer.config /etc/kafka/producer.properties
        connect-standalone.sh 2>&1 | grep "lacks this script"
        /usr/bin/confluent-hub 2>&1 | grep "lacks this script"
