// Decides what a setting that cannot be followed does to the startup.
//
// Earlier releases ignored some settings that are read now, so a node may have run for years with a fault in them. Such
// a fault must not stop that node after an upgrade. Faults in the other settings have always prevented startup, and
// still do: a node whose authenticator is misspelled must not start without one.
import { isSection } from "./yaml-values.ts"

/**
 * - `fatal`: no node starts.
 * - `blocking`: a new node does not start. A node that has data logs an error, and starts without the setting.
 * - `warning`: every node logs a warning, and starts without the setting.
 */
export type Severity = "fatal" | "blocking" | "warning"

/** The beginnings of the names that earlier releases ignored, and without which a node is less protected. */
const PROTECTIONS = `listen_interface rpc_interface start_native_transport internode_authenticator
  transparent_data_encryption_options user_info_encryption system_info_encryption partition_denylist_enabled
  crypto_provider enable_user_defined_functions enable_scripted_user_defined_functions
  scripted_user_defined_functions_enabled native_transport_allow_older_protocols
  native_transport_max_concurrent_requests_in_bytes audit password_policy role_name_policy`.split(/\s+/)

/** The beginnings of the other names that earlier releases ignored. */
const OTHERS = `role_manager traverse_auth_from_root partitioner replace_ vector_cache_size stream_
  user_defined_function_fail_timeout keyspace_count_warn_threshold table_count_warn_threshold
  counter_write_request_timeout cas_contention_timeout truncate_request_timeout max_mutation_size
  compaction_large_partition_warning_threshold compaction_tombstone_warning_threshold`.split(/\s+/)

export function severityOf(nameInFile: string, value: unknown): Severity {
  // Earlier releases read this section only if it had `enabled: true`.
  if (nameInFile === "audit_logging_options" && isSection(value) && /^true$/i.test(String(value["enabled"])))
    return "fatal"
  if (PROTECTIONS.some((start) => nameInFile.startsWith(start))) return "blocking"
  return OTHERS.some((start) => nameInFile.startsWith(start)) ? "warning" : "fatal"
}
