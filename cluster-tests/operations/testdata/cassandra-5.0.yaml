# The kinds of settings, with their usual values, that a cassandra.yaml of version 5.0 has when it is installed.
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
num_tokens: 16
allocate_tokens_for_local_replication_factor: 3
max_hint_window: 3h
network_authorizer: AllowAllNetworkAuthorizer
roles_validity: 2000ms
key_cache_size:
key_cache_save_period: 4h
commitlog_sync_period: 10000ms
commitlog_segment_size: 32MiB
native_transport_allow_older_protocols: true
compaction_throughput: 64MiB/s
read_request_timeout: 5000ms
range_request_timeout: 10000ms
write_request_timeout: 2000ms
request_timeout: 10000ms
slow_query_log_timeout: 500ms
user_defined_functions_enabled: false
batch_size_warn_threshold: 5KiB
batch_size_fail_threshold: 50KiB
materialized_views_enabled: false
sasi_indexes_enabled: false
transient_replication_enabled: false
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "127.0.0.1:7000"
server_encryption_options:
  internode_encryption: none
  legacy_ssl_storage_port_enabled: false
  require_client_auth: false
  require_endpoint_verification: false
  keystore: conf/.keystore
  keystore_password: cassandra
client_encryption_options:
  enabled: false
  require_client_auth: false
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
audit_logging_options:
  enabled: false
  logger:
    - class_name: BinAuditLogger
authenticator:
  class_name: AllowAllAuthenticator
cidr_authorizer:
  class_name: AllowAllCIDRAuthorizer
crypto_provider:
  - class_name: org.apache.cassandra.security.DefaultCryptoProvider
    parameters:
      - fail_on_missing_provider: "false"
memtable:
  configurations:
    skiplist:
      class_name: SkipListMemtable
    default:
      inherits: skiplist
storage_compatibility_mode: CASSANDRA_4
