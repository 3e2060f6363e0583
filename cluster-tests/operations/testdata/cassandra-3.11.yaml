# The kinds of settings, with their usual values, that a cassandra.yaml of version 3.11 has when it is installed.
cluster_name: 'Test Cluster'
hinted_handoff_enabled: true
max_hints_delivery_threads: 2
authorizer: AllowAllAuthorizer
role_manager: CassandraRoleManager
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
cdc_enabled: false
disk_failure_policy: stop
commit_failure_policy: stop
commitlog_sync: periodic
concurrent_reads: 32
concurrent_writes: 32
memtable_allocation_type: heap_buffers
trickle_fsync: false
storage_port: 7000
ssl_storage_port: 7001
listen_address: localhost
start_native_transport: true
native_transport_port: 9042
rpc_address: localhost
rpc_keepalive: true
incremental_backups: false
snapshot_before_compaction: false
auto_snapshot: true
endpoint_snitch: SimpleSnitch
internode_compression: dc
tombstone_warn_threshold: 1000
tombstone_failure_threshold: 100000
unlogged_batch_across_partitions_warn_threshold: 10
num_tokens: 256
authenticator: AllowAllAuthenticator
max_hint_window_in_ms: 10800000
roles_validity_in_ms: 2000
key_cache_size_in_mb:
key_cache_save_period: 14400
commitlog_sync_period_in_ms: 10000
commitlog_segment_size_in_mb: 32
start_rpc: false
rpc_port: 9160
rpc_server_type: sync
thrift_framed_transport_size_in_mb: 15
thrift_prepared_statements_cache_size_mb:
compaction_throughput_mb_per_sec: 16
read_request_timeout_in_ms: 5000
range_request_timeout_in_ms: 10000
write_request_timeout_in_ms: 2000
request_timeout_in_ms: 10000
slow_query_log_timeout_in_ms: 500
cross_node_timeout: false
request_scheduler: org.apache.cassandra.scheduler.NoScheduler
enable_user_defined_functions: false
enable_scripted_user_defined_functions: false
windows_timer_interval: 1
batch_size_warn_threshold_in_kb: 5
batch_size_fail_threshold_in_kb: 50
compaction_large_partition_warning_threshold_mb: 100
back_pressure_enabled: false
enable_materialized_views: true
enable_sasi_indexes: true
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "127.0.0.1"
server_encryption_options:
  internode_encryption: none
  truststore: conf/.truststore
  keystore: conf/.keystore
  keystore_password: cassandra
client_encryption_options:
  enabled: false
  optional: false
  keystore: conf/.keystore
  keystore_password: cassandra
transparent_data_encryption_options:
  enabled: false
  cipher: AES/CBC/PKCS5Padding
  key_provider:
    - class_name: org.apache.cassandra.security.JKSKeyProvider
      parameters:
        - keystore: conf/.keystore
          keystore_password: cassandra
