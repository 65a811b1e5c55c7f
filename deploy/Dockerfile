# docker build -t odradek -f deploy/Dockerfile .
#
# `npm run image` builds an equivalent image without Docker. It reads this file's instructions from ENV onwards.
FROM node:26-trixie-slim AS build
WORKDIR /source
COPY . .
RUN node scripts/build/build.mjs --out /built --pack

FROM node:26-trixie-slim
RUN apt-get update && apt-get install -y --no-install-recommends libgssapi-krb5-2 procps && rm -r /var/lib/apt/lists/*
COPY --from=build /built/packs /tmp/packs
COPY deploy/image /
RUN npm install --global --omit=peer /tmp/packs/odradek-[0-9]*.tgz /tmp/packs/odradek-schema-registry-*.tgz && rm -r /tmp/packs \
 && usermod --login appuser --home /home/appuser --move-home node \
 && mkdir -p /opt/kafka /etc/kafka/secrets /etc/kafka/apply /etc/kafka/passwords /var/lib/kafka/data /mnt/shared/config /var/lib/zookeeper/data /bitnami/kafka /bitnami/zookeeper \
 && ln -s /usr/local/bin /opt/kafka/bin \
 && ln -s /usr/local/lib/node_modules/odradek /opt/odradek \
 && ln -s /usr/local/lib/node_modules /node_modules \
 && cp -r /opt/odradek/config /opt/kafka/config \
 && ln -s /usr/local/bin/* /usr/bin/ \
 && ln -s cub /usr/bin/ub && ln -s cub /usr/bin/dub \
 && for path in /run.sh /opt/bitnami/scripts/kafka/run.sh; do ln -s /etc/kafka/docker/run $path; done \
 && for path in /entrypoint.sh /__cacert_entrypoint.sh; do ln -s /opt/bitnami/scripts/kafka/entrypoint.sh $path; done \
 && ln -s /etc/kafka/docker/configure /opt/bitnami/scripts/kafka/setup.sh \
 && ln -s /opt/kafka /opt/bitnami/kafka \
 && ln -s /etc/kafka /etc/confluent \
 && chown -R 1000:0 /etc/kafka /opt/kafka/config /var/lib/kafka /var/lib/zookeeper /bitnami \
 && chmod -R g=u /etc/kafka /opt/kafka/config /var/lib/kafka /var/lib/zookeeper /bitnami

ENV PATH=/opt/kafka/bin:/usr/local/bin:/usr/bin:/bin
ENV LANG=C.UTF-8
ENV MALLOC_ARENA_MAX=1
LABEL org.opencontainers.image.title=odradek
LABEL org.opencontainers.image.version=0.13.0
LABEL org.opencontainers.image.licenses=Apache-2.0
EXPOSE 9092 8081
VOLUME /var/lib/kafka/data
VOLUME /etc/kafka/secrets
VOLUME /mnt/shared/config
USER appuser
WORKDIR /home/appuser
CMD ["/etc/kafka/docker/run"]
