# One cluster node. Build with docker/build.sh, which stages the compiled program and its dependencies (docs/decisions/0007-image.md).
ARG BASE=node:24-slim
FROM ${BASE}
COPY LICENSE package.json /opt/belvedere/
COPY node_modules /opt/belvedere/node_modules/
COPY dist /opt/belvedere/dist/
COPY docker/*.mjs docker/cassandra.sh docker/container-node.sh docker/entrypoint.sh docker/init-scripts.sh /opt/belvedere/docker/
COPY docker/conf /opt/belvedere/docker/conf/
COPY docker/bin /usr/local/bin/
# The paths of Cassandra's image.
COPY links /
COPY --chown=999:999 etc /etc/
COPY --chown=999:999 log /var/log/
# A new volume inherits the owner of the directory that it is mounted on.
COPY --chown=999:999 empty /var/lib/cassandra/
USER 999:999
ENV NODE_COMPILE_CACHE=/tmp/belvedere-compile-cache CASSANDRA_HOME=/opt/cassandra CASSANDRA_CONF=/etc/cassandra
VOLUME /var/lib/cassandra
# 7000 internode, 9042 native protocol. Admin HTTP (7199) listens on loopback and is left out, because tools that wait for every exposed port would hang.
EXPOSE 7000 9042
HEALTHCHECK --interval=1s --timeout=2s --retries=60 CMD ["node", "/opt/belvedere/docker/ready.mjs"]
ENTRYPOINT ["/opt/belvedere/docker/entrypoint.sh"]
