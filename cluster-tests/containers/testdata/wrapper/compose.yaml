# A wrapper edits the configuration and then calls the image's entry point.
services:
  cassandra:
    image: cassandra:5.0
    environment:
      MAX_HEAP_SIZE: 512M
      HEAP_NEWSIZE: 128M
    entrypoint:
      - bash
      - -ec
      - |
        sed -i "s/^cluster_name: 'Test Cluster'/cluster_name: 'Edited'/" /etc/cassandra/cassandra.yaml
        sed -i 's/endpoint_snitch: SimpleSnitch/endpoint_snitch: GossipingPropertyFileSnitch/' /etc/cassandra/cassandra.yaml
        sed -i 's/^write_request_timeout:.*/write_request_timeout: 20000ms/' "$$CASSANDRA_CONF/cassandra.yaml"
        sed -i 's/materialized_views_enabled: false/materialized_views_enabled: true/' "$$CASSANDRA_HOME/conf/cassandra.yaml"
        echo 'dynamic_data_masking_enabled: true' >> /etc/cassandra/cassandra.yaml
        sed -i 's/^dc=dc1/dc=west/' /etc/cassandra/cassandra-rackdc.properties
        echo 'JVM_OPTS="$$JVM_OPTS -Dcassandra.native_transport_port=9142"' >> /etc/cassandra/cassandra-env.sh
        exec docker-entrypoint.sh cassandra -f
    healthcheck:
      test: ["CMD-SHELL", "/opt/cassandra/bin/nodetool -Dcom.sun.jndi.rmiURLParsing=legacy statusbinary | grep -x running"]
      interval: 5s
      timeout: 20s
      retries: 200
