# A stand-in for the Kafka images of Apache, Confluent, Bitnami and wurstmeister. From the repository's root:
#   docker build -t pykbroker -f tools/image/Dockerfile .
FROM python:3.15-slim AS build

RUN apt-get update \
 && apt-get install -y --no-install-recommends gcc libc6-dev

# requirements.txt pins the dependencies and the build tools. No later step of this stage downloads anything.
COPY pyproject.toml tools/requirements.txt /src/
RUN cd /src \
 && list() { python3 -c "import tomllib; print(*tomllib.load(open('pyproject.toml', 'rb'))$1, sep='\n')"; } \
 && list "['project']['dependencies']" > dependencies.txt \
 && list "['project']['optional-dependencies']['gzip']" >> dependencies.txt \
 && list "['project']['optional-dependencies']['sql']" >> dependencies.txt \
 && list "['project']['optional-dependencies']['faker']" >> dependencies.txt \
 && list "['build-system']['requires']" > backend.txt \
 && python3 -m venv /opt/pykbroker \
 && /opt/pykbroker/bin/pip download --no-cache-dir --constraint requirements.txt --dest wheels \
    --requirement dependencies.txt --requirement backend.txt

COPY README.md LICENSE NOTICE /src/
COPY tools/build_hook.py /src/tools/
COPY pykbroker /src/pykbroker
RUN PYKBROKER_COMPILE=records /opt/pykbroker/bin/pip install --no-cache-dir --no-index --find-links /src/wheels '/src[gzip,sql,faker]'

COPY tools/image/tmp-link.c /src/
RUN gcc -std=gnu23 -O2 -Wall -Wextra -o /src/tmp-link /src/tmp-link.c

FROM python:3.15-slim

# Health checks that were written for those images call these programs.
RUN apt-get update \
 && apt-get install -y --no-install-recommends curl iproute2 jq net-tools netcat-openbsd procps wget \
 && rm -rf /var/lib/apt/lists/*

RUN useradd --uid 1000 --user-group --create-home --shell /bin/bash appuser

COPY --from=build /opt/pykbroker /opt/pykbroker
COPY --from=build /src/tmp-link /opt/kafka/libs/
COPY tools/image/confluent-run tools/image/default-command tools/image/entrypoint tools/image/every-shell \
     tools/image/first-shell tools/image/run tools/image/sh tools/image/step tools/image/tool /opt/kafka/libs/
RUN chmod -R a+rX /opt/kafka/libs \
 && /opt/pykbroker/bin/python -P -m pykbroker.image.layout

ENV PATH=/opt/pykbroker/bin:/opt/kafka/bin:$PATH BASH_ENV=/opt/kafka/libs/first-shell
# The host and other containers read the volumes with other user ids, so new data directories are not private.
ENV PYKBROKER_SHARED_VOLUMES=yes
# Init steps read these variables of Confluent's, wurstmeister's and Bitnami's images.
ENV LANG=C.UTF-8 COMPONENT=kafka KAFKA_HOME=/opt/kafka KAFKA_VERSION=4.4.0 SCALA_VERSION=2.13 \
    ZK_HOME=/opt/zookeeper-3.4.13 APP_VERSION=4.4.0 BITNAMI_APP_NAME=kafka
# This is appuser. Kubernetes can check runAsNonRoot only for a number.
USER 1000
# 8081 is the schema registry's port. The page's port is left out, because without a token it is not reachable.
EXPOSE 8081 9092
# Compose passes an anonymous volume on to a new container only if the new image declares the same path.
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
CMD ["/opt/kafka/libs/default-command"]
