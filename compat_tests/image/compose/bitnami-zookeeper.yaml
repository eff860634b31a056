# Bitnami's broker and ZooKeeper. The broker has no id and advertises its own host name.
services:
  zookeeper:
    image: bitnami/zookeeper:3.8
    volumes: ["zookeeper:/bitnami"]
    environment:
      ALLOW_ANONYMOUS_LOGIN: yes
    healthcheck:
      test: zkServer.sh status

  kafka:
    image: bitnami/kafka:3.3
    depends_on: [zookeeper]
    volumes: ["kafka:/bitnami"]
    environment:
      KAFKA_CFG_ZOOKEEPER_CONNECT: zookeeper:2181
      ALLOW_PLAINTEXT_LISTENER: yes

volumes:
  zookeeper:
  kafka:
