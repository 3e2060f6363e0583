// The catalogue of guardrails, with Cassandra's names and messages.

type Text = (what: string, value: number, limit: number) => string

export interface ThresholdTexts {
  readonly warning: Text
  readonly failure: Text
}

const VALUE_SIZE = alike((what, value) => `Value of column '${what}' has size ${value}, this exceeds`)

/** The messages of the threshold guardrails. Each has the settings NAME_warn_threshold and NAME_fail_threshold. */
export const THRESHOLDS = {
  keyspaces: {
    warning: (what, value, limit) =>
      `Creating keyspace ${what}, current number of keyspaces ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, _, limit) => `Cannot have more than ${limit} keyspaces, aborting the creation of keyspace ${what}`,
  },
  tables: {
    warning: (what, value, limit) =>
      `Creating table ${what}, current number of tables ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, _, limit) => `Cannot have more than ${limit} tables, aborting the creation of table ${what}`,
  },
  columns_per_table: {
    warning: (what, value, limit) =>
      `The table ${what} has ${value} columns, this exceeds the warning threshold of ${limit}.`,
    failure: (what, value, limit) =>
      `Tables cannot have more than ${limit} columns, but ${value} provided for table ${what}`,
  },
  secondary_indexes_per_table: {
    warning: (what, value, limit) =>
      `Creating secondary index ${what}, current number of indexes ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, _, limit) =>
      `Tables cannot have more than ${limit} secondary indexes, aborting the creation of secondary index ${what}`,
  },
  materialized_views_per_table: {
    warning: (what, value, limit) =>
      `Creating materialized view ${what}, current number of views ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, _, limit) =>
      `Tables cannot have more than ${limit} materialized views, aborting the creation of materialized view ${what}`,
  },
  fields_per_udt: {
    warning: (what, value, limit) =>
      `The user type ${what} has ${value} columns, this exceeds the warning threshold of ${limit}.`,
    failure: (what, value, limit) =>
      `User types cannot have more than ${limit} columns, but ${value} provided for user type ${what}.`,
  },
  page_size: {
    warning: (what, value, limit) =>
      `Query for table ${what} with page size ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, value, limit) =>
      `Aborting query for table ${what}, page size ${value} exceeds fail threshold of ${limit}.`,
  },
  partition_keys_in_select: {
    warning: (what, value, limit) =>
      `Query with partition keys in IN clause on table ${what}, with number of partition keys ${value} exceeds warning threshold of ${limit}.`,
    failure: (what, value, limit) =>
      `Aborting query with partition keys in IN clause on table ${what}, number of partition keys ${value} exceeds fail threshold of ${limit}.`,
  },
  in_select_cartesian_product: {
    warning: (what, value, limit) =>
      `The cartesian product of the IN restrictions on ${what} produces ${value} values, this exceeds warning threshold of ${limit}.`,
    failure: (what, value, limit) =>
      `Aborting query because the cartesian product of the IN restrictions on ${what} ` +
      `produces ${value} values, this exceeds fail threshold of ${limit}.`,
  },
  column_value_size: VALUE_SIZE,
  sai_string_term_size: VALUE_SIZE,
  sai_frozen_term_size: VALUE_SIZE,
  sai_vector_term_size: VALUE_SIZE,
  partition_size: alike(
    (what, value) => `Partition ${what} has size ${value}, this exceeds`,
    " Too large partitions can cause performance problems.",
  ),
  partition_tombstones: alike(
    (what, value) => `Partition ${what} has ${value} tombstones, this exceeds`,
    " Partitions with too many tombstones can cause performance problems.",
  ),
  data_disk_usage_percentage: {
    warning: (what, value, limit) => `Local data disk usage ${value}%(${what}) exceeds warning threshold of ${limit}%`,
    failure: (what, value, limit) =>
      `Local data disk usage ${value}%(${what}) exceeds failure threshold of ${limit}%, will stop accepting writes`,
  },
  collection_size: alike((what, value) => `Detected collection ${what} of size ${value}, this exceeds`),
  items_per_collection: alike((what, value) => `Detected collection ${what} with ${value} items, this exceeds`),
  vector_dimensions: alike((what, value) => `${what} has a vector of ${value} dimensions, this exceeds`),
  minimum_replication_factor: alike(
    (what, value) => `The keyspace ${what} has a replication factor of ${value}, below`,
  ),
  maximum_replication_factor: alike(
    (what, value) => `The keyspace ${what} has a replication factor of ${value}, above`,
  ),
  maximum_timestamp: timestamps(
    "after the maximum",
    "Timestamps too far in the future can lead to data that can't be easily overwritten",
  ),
  minimum_timestamp: timestamps(
    "before the minimum",
    "Timestamps too far in the past can cause writes can be unexpectedly lost",
  ),
} as const satisfies Readonly<Record<string, ThresholdTexts>>

/** Maps the setting that disables a feature to the guardrail's name and message. */
export const FEATURES = {
  allow_filtering_enabled: [
    "allow_filtering",
    "Querying with ALLOW FILTERING is not allowed. " +
      "ALLOW FILTERING can potentially visit all the data in the table and have unpredictable performance.",
  ],
  group_by_enabled: ["group_by", "GROUP BY functionality is not allowed"],
  user_timestamps_enabled: ["user_timestamps", "User provided timestamps (USING TIMESTAMP) is not allowed"],
  read_before_write_list_operations_enabled: [
    "read_before_write_list_operations",
    "List operation requiring read before write is not allowed",
  ],
  secondary_indexes_enabled: ["secondary_indexes", "User creation of secondary indexes is not allowed"],
  alter_table_enabled: ["alter_table", "User access to ALTER TABLE statement for column mutation is not allowed"],
  drop_truncate_table_enabled: ["drop_truncate_table_enabled", "DROP and TRUNCATE TABLE functionality is not allowed"],
  drop_keyspace_enabled: ["drop_keyspace_enabled", "DROP KEYSPACE functionality is not allowed"],
  uncompressed_tables_enabled: ["uncompressed_tables_enabled", "Uncompressed table is not allowed"],
  compact_tables_enabled: ["compact_tables", "Creation of new COMPACT STORAGE tables is not allowed"],
  simplestrategy_enabled: ["simplestrategy", "SimpleStrategy is not allowed"],
  non_partition_restricted_index_query_enabled: [
    "non_partition_restricted_index_query_enabled",
    "Non-partition key restricted query is not allowed. " +
      "Executing a query on secondary indexes without partition key restriction might degrade performance",
  ],
  zero_ttl_on_twcs_enabled: [
    "zero_ttl_on_twcs",
    "0 default_time_to_live on a table with TimeWindowCompactionStrategy compaction strategy is not allowed. " +
      "It is suspicious to use default_time_to_live set to 0 with such compaction strategy. Please keep in mind that data will not start to " +
      "automatically expire after they are older than a respective compaction window unit of a certain size. Please set TTL for your INSERT or " +
      "UPDATE statements if you expect data to be expired as table settings will not do it.",
  ],
  intersect_filtering_query_enabled: [
    "intersect_filtering_query",
    "Filtering query with intersection on mutable columns at consistency level requiring coordinator reconciliation is not allowed. " +
      "Filtering queries involving an intersection on multiple mutable (i.e. non-key) columns over unrepaired data at read consistency levels " +
      "that would require coordinator reconciliation may violate the guarantees of those consistency levels.",
  ],
} as const

/**
 * The guardrails on lists of values, with their labels in messages. Each has the settings NAME_warned and
 * NAME_disallowed.
 */
export const LISTS = {
  table_properties: "Table Properties",
  read_consistency_levels: "read consistency levels",
  write_consistency_levels: "write consistency levels",
} as const

export type Threshold = keyof typeof THRESHOLDS
export type Feature = keyof typeof FEATURES

/** Builds a warning and a failure message that differ only in the name of the threshold. */
function alike(start: (what: string, value: number) => string, reason = ""): ThresholdTexts {
  const text =
    (kind: string): Text =>
    (what, value, limit) =>
      `${start(what, value)} the ${kind} threshold of ${limit}.${reason}`
  return { warning: text("warning"), failure: text("failure") }
}

function timestamps(side: string, reason: string): ThresholdTexts {
  const text =
    (kind: string): Text =>
    (what, value, limit) =>
      `The modification to table ${what} has a timestamp ${value} ${side} allowable ${kind} threshold ${limit}. ${reason}`
  return { warning: text("warning"), failure: text("failure") }
}
