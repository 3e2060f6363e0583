cluster_name: 'Mounted'
num_tokens: 256
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "127.0.0.75,127.0.0.76"
listen_address: 127.0.0.77
broadcast_address: 127.0.0.77
rpc_address: 127.0.0.77
broadcast_rpc_address: 127.0.0.77
concurrent_reads: 32
read_request_timeout_in_ms: 7000
