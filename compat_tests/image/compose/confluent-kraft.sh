set -e
cd /etc/confluent/docker
sed -i /KAFKA_ZOOKEEPER_CONNECT/d configure
sed -i /zk-ready/d ensure
echo "kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) -c /etc/kafka/kafka.properties" >> ensure
