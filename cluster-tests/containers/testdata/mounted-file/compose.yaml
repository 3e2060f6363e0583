# A cassandra.yaml from another machine is mounted read-only, as is the root file system.
services:
  cassandra:
    image: cassandra:5.0
    command: ["cassandra", "-fR", "-Dcassandra.ring_delay_ms=100"]
    read_only: true
    environment:
      CASSANDRA_NUM_TOKENS: 4
    volumes:
      - ./cassandra.yaml:/etc/cassandra/cassandra.yaml:ro
    healthcheck:
      test: cqlsh -e 'SELECT now() FROM system.local'
      interval: 5s
      timeout: 20s
      retries: 200
