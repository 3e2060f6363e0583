// What each guardrail checks, for docs/reference/settings.md.
import type { Feature, LISTS, Threshold } from "./guardrail-texts.ts"

const THRESHOLD_SUBJECTS: Readonly<Record<Threshold | "batch_size", string>> = {
  keyspaces: "the number of user keyspaces, when one is created",
  tables: "the number of user tables and views, when a table is created",
  columns_per_table: "the columns of a table",
  secondary_indexes_per_table: "the indexes of a table or view",
  materialized_views_per_table: "the views of a table",
  fields_per_udt: "the fields of a user-defined type",
  page_size: "the page size that a read requests",
  partition_keys_in_select: "the partitions that a SELECT names with IN",
  in_select_cartesian_product: "the combinations of a SELECT's IN lists, on the partition key or the clustering key",
  column_value_size: "the size of a written value, or of one element of a collection that is not frozen",
  sai_string_term_size: "the size of a value for a storage-attached index, unless it is frozen or a vector",
  sai_frozen_term_size: "the size of a frozen value or a tuple for a storage-attached index",
  sai_vector_term_size: "the size of a vector for a storage-attached index",
  partition_size: "the size of a partition in a new SSTable, which is only logged",
  partition_tombstones: "the tombstones of a partition in a new SSTable, which are only logged",
  data_disk_usage_percentage: "the disk usage of any replica of a write, from 1 to 100",
  collection_size: "the size of what one statement writes to a collection",
  items_per_collection: "the elements that one statement writes to a collection",
  vector_dimensions: "the dimensions of a new vector column or field",
  minimum_replication_factor: "the lowest replication factor of a keyspace, other than 0",
  maximum_replication_factor: "the highest replication factor of a keyspace",
  maximum_timestamp: "how far a write's timestamp is in the future, such as 1d",
  minimum_timestamp: "how far a write's timestamp is in the past, such as 1d",
  batch_size: "the size of a batch with several partitions (default: 5KiB and 50KiB)",
}

const FEATURE_SUBJECTS: Readonly<Record<Feature, string>> = {
  allow_filtering_enabled: "ALLOW FILTERING, and other queries that filter or scan",
  group_by_enabled: "GROUP BY in queries",
  user_timestamps_enabled: "USING TIMESTAMP",
  read_before_write_list_operations_enabled: "operations on lists that must read the list first",
  secondary_indexes_enabled: "new secondary indexes",
  alter_table_enabled: "adding, dropping and renaming columns",
  drop_truncate_table_enabled: "DROP TABLE and TRUNCATE",
  drop_keyspace_enabled: "DROP KEYSPACE",
  uncompressed_tables_enabled: "disabling a table's compression",
  compact_tables_enabled: "new tables with COMPACT STORAGE",
  simplestrategy_enabled: "replication with SimpleStrategy",
  non_partition_restricted_index_query_enabled: "queries of an index that name no partition",
  zero_ttl_on_twcs_enabled: "TimeWindowCompactionStrategy on a table without a default TTL",
  intersect_filtering_query_enabled: "filters on several non-key columns, in reads of replicated data above ONE",
}

const LIST_SUBJECTS: Readonly<Record<keyof typeof LISTS, string>> = {
  table_properties: "the options of tables and views that get a warning, are rejected, or are ignored with a warning",
  read_consistency_levels: "the consistency levels of reads that get a warning, or are rejected",
  write_consistency_levels: "the consistency levels of writes that get a warning, or are rejected",
}

/** By the name of a setting without its suffix, such as `_warn_threshold`. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  ...THRESHOLD_SUBJECTS,
  ...Object.fromEntries(
    Object.entries(FEATURE_SUBJECTS).map(([name, subject]) => [name.replace(/_enabled$/, ""), subject]),
  ),
  ...LIST_SUBJECTS,
  data_disk_usage_max_disk_size: "the capacity that disk usage is measured against, if the disk has more",
  tombstone: "the tombstones that one page of a read meets",
  unlogged_batch_across_partitions: "the partitions of an unlogged batch (default: 10)",
}

/** The settings of one guardrail have the same description. */
export function guardrailDescription(setting: string): string | undefined {
  return DESCRIPTIONS[setting.replace(/_((warn|fail|failure)_threshold|enabled|warned|disallowed|ignored)$/, "")]
}
