# Three controllers and three brokers.
x-shared: &shared
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER

x-controller: &controller
  <<: *shared
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093

x-broker: &broker
  <<: *shared
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: PLAINTEXT://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT

services:
  controller-1:
    image: apache/kafka:4.0.0
    environment: {<<: *controller, KAFKA_NODE_ID: 1}
  controller-2:
    image: apache/kafka:4.0.0
    environment: {<<: *controller, KAFKA_NODE_ID: 2}
  controller-3:
    image: apache/kafka:4.0.0
    environment: {<<: *controller, KAFKA_NODE_ID: 3}
  broker-4:
    image: apache/kafka:4.0.0
    environment: {<<: *broker, KAFKA_NODE_ID: 4, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-4:9092"}
  broker-5:
    image: apache/kafka:4.0.0
    environment: {<<: *broker, KAFKA_NODE_ID: 5, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-5:9092"}
  broker-6:
    image: apache/kafka:4.0.0
    environment: {<<: *broker, KAFKA_NODE_ID: 6, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-6:9092"}
