# A second service loads the schema with cqlsh, once the node is healthy.
services:
  cassandra:
    image: cassandra:5.0
    environment:
      - MAX_HEAP_SIZE=512M
      - HEAP_NEWSIZE=128M
      - CASSANDRA_CLUSTER_NAME=Shop Cluster
      - CASSANDRA_ENDPOINT_SNITCH=GossipingPropertyFileSnitch
      - JVM_OPTS=-Dcassandra.skip_wait_for_gossip_to_settle=0 -Xss512k
    volumes:
      - data:/var/lib/cassandra
    healthcheck:
      test: ["CMD-SHELL", "cqlsh -e 'describe cluster'"]
      interval: 5s
      timeout: 20s
      retries: 200
  init:
    image: cassandra:5.0
    depends_on:
      cassandra:
        condition: service_healthy
    volumes:
      - ./schema.cql:/schema.cql:ro
    command: /bin/bash -c "until cqlsh cassandra 9042 -e 'describe keyspaces'; do sleep 1; done; cqlsh cassandra -f /schema.cql && echo loaded"
volumes:
  data:
