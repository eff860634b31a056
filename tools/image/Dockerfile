# A stand-in for the apache/kafka image. From the repository's root:
#   docker build -t pykbroker -f tools/image/Dockerfile .
FROM python:3.13-slim

# Health checks that were written for apache/kafka call nc and wget.
RUN apt-get update \
 && apt-get install -y --no-install-recommends netcat-openbsd wget \
 && rm -rf /var/lib/apt/lists/*

RUN useradd --uid 1000 --user-group --create-home --shell /bin/bash appuser \
 && install -d -o appuser -g root -m 775 /etc/kafka /etc/kafka/secrets /mnt/shared/config /opt/kafka /opt/kafka/config \
    /var/lib/kafka /var/lib/kafka/data /tmp/kafka-logs /tmp/kraft-combined-logs \
 && chmod 1777 /tmp/kafka-logs /tmp/kraft-combined-logs

COPY pyproject.toml README.md LICENSE /src/
COPY pykbroker /src/pykbroker
RUN python3 -m venv /opt/pykbroker \
 && /opt/pykbroker/bin/pip install --no-cache-dir /src "kafka-python>=3,<4" \
 && rm -rf /src

COPY tools/image/kafka_image /opt/kafka/libs/kafka_image
COPY tools/image/run /etc/kafka/docker/run
COPY tools/image/tool /opt/kafka/libs/tool
RUN chmod -R a+rX /opt/kafka/libs \
 && chmod 755 /etc/kafka/docker/run /opt/kafka/libs/tool \
 && mkdir /opt/kafka/bin \
 && for name in topics broker-api-versions cluster storage \
        acls configs console-consumer console-producer consumer-groups consumer-perf-test delete-records dump-log \
        features get-offsets leader-election log-dirs metadata-quorum producer-perf-test reassign-partitions \
        run-class server-start share-groups transactions; \
    do ln -s ../libs/tool "/opt/kafka/bin/kafka-$name.sh"; done

ENV PATH=/opt/pykbroker/bin:/opt/kafka/bin:$PATH
USER appuser
# The page's port is left out: some tools wait until every exposed port answers, and without a token it never does.
EXPOSE 9092
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
CMD ["/etc/kafka/docker/run"]
