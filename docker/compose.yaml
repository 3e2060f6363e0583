# Three nodes on a private network: docker/build.sh, then docker compose -f docker/compose.yaml up
services:
  node1: &node
    image: belvedere
    environment:
      # All nodes are seeds, so a node that has lost its disk finds the others. If all are empty, the first starts a new cluster.
      CASSANDRA_SEEDS: node1,node2,node3
      CASSANDRA_CLUSTER_NAME: compose
      BELVEDERE_DIALECT: ${BELVEDERE_DIALECT:-}
    networks: [belvedere]
    volumes: ["data1:/var/lib/cassandra"]
    # Published on loopback only, because authentication is disabled.
    ports: ["127.0.0.1:9042:9042"]
  node2:
    <<: *node
    volumes: ["data2:/var/lib/cassandra"]
    ports: []
  node3:
    <<: *node
    volumes: ["data3:/var/lib/cassandra"]
    ports: []
networks:
  belvedere: {}
volumes:
  data1: {}
  data2: {}
  data3: {}
