// The CQL dialects, and every way in which they differ.
//
// Each difference is a named predicate. Other code asks for the predicate, and never compares dialect names. No
// predicate holds in `cassandra-5`, the default.

export const DIALECT_NAMES = ["cassandra-5", "cassandra-6", "scylla"] as const
export type DialectName = (typeof DIALECT_NAMES)[number]

const CASSANDRA_6: readonly DialectName[] = ["cassandra-6"]
const SCYLLA: readonly DialectName[] = ["scylla"]
const BOTH: readonly DialectName[] = [...CASSANDRA_6, ...SCYLLA]

/** The dialects in which each predicate holds. */
const PREDICATES = {
  // WHERE clauses
  /** `BETWEEN a AND b` on a column, a tuple of clustering columns or a token. */
  hasBetween: CASSANDRA_6,
  /** `!=`, `NOT CONTAINS` and `NOT CONTAINS KEY`. */
  hasNegatedRelations: CASSANDRA_6,
  /** `NOT IN`. */
  hasNotIn: BOTH,
  /** All operators share Cassandra 6's rules for null values, bind variable names and relations on the same column. */
  hasUniformRestrictions: CASSANDRA_6,

  // LIKE
  /** LIKE works without an index, with ALLOW FILTERING. */
  hasLikeFilter: BOTH,
  /** A LIKE pattern may have `%` and `_` anywhere, and `\` escapes them. */
  hasLikeWildcards: SCYLLA,

  // Indexes
  /** `SELECT ... WITH included_indexes = {...} AND excluded_indexes = {...}`. */
  hasIndexHints: CASSANDRA_6,
  /** A storage-attached index can hold the keys, values or entries of a frozen collection. */
  indexesFrozenElements: CASSANDRA_6,
  /** CREATE INDEX IF NOT EXISTS gives no warning if the index exists. */
  warnsOnlyOfNewIndexes: CASSANDRA_6,

  // Constraints
  /** `CHECK` and `NOT NULL` on columns. */
  hasConstraints: CASSANDRA_6,

  // IF conditions
  /** Conditions have Cassandra 6's errors and names of bind markers. */
  hasRewordedConditions: CASSANDRA_6,
  /** `IF c IN ([])` does not hold for a missing collection, although `IF c = []` does. */
  distinguishesEmptyInConditions: CASSANDRA_6,
  /** A batch that is not applied shows the static columns if its first statement writes one, even without IF. */
  showsStaticsOfFirstStatement: CASSANDRA_6,

  // Schema statements
  /** `fast_path`, `auto_repair`, the transactional options, and new values of `compression` and `compaction`. */
  hasCassandra6Options: CASSANDRA_6,
  /** DESCRIBE prints `USING 'legacy_local_table'` for an index without a class. */
  describesIndexKind: CASSANDRA_6,
  /** DESCRIBE omits the order of the hidden clustering column of a COMPACT STORAGE table. */
  hidesCompactOrder: CASSANDRA_6,
  /** Errors of schema statements have Cassandra 6's wording. */
  hasRewordedSchemaErrors: CASSANDRA_6,
  /** `CREATE TABLE ... LIKE`. */
  hasCreateTableLike: CASSANDRA_6,
  /** `COMMENT ON` and `SECURITY LABEL ON`. */
  hasSchemaAnnotations: CASSANDRA_6,

  // Functions, roles and transactions
  /** Syntax errors outside a transaction are those of a grammar that has transactions. Every dialect runs them. */
  parsesTransactions: CASSANDRA_6,
  /** Errors name Accord. Transactions refuse the local levels, and two statements that write one map, set or user type. */
  followsAccord: CASSANDRA_6,
  /** `length`, `octet_length`, `format_bytes` and `format_time`. */
  hasLengthAndFormatFunctions: CASSANDRA_6,
  /** Words such as LET and COMMENT are unreserved keywords, and therefore valid as the value of a property. */
  hasCassandra6Keywords: CASSANDRA_6,
  /** An update with IF can add to a number or append to a text: `SET n = n + 1`. */
  hasConditionalIncrements: CASSANDRA_6,
  /** An increment changes nothing if its column or its operand is null, instead of failing its transaction. */
  skipsNullIncrements: CASSANDRA_6,
  /** A tuple literal must have all the components of its type. */
  requiresWholeTuples: CASSANDRA_6,
  /** `LIST SUPERUSERS`. */
  hasListSuperusers: CASSANDRA_6,
  /** `GENERATED PASSWORD` and `CREATE GENERATED ROLE`. */
  hasGeneratedCredentials: CASSANDRA_6,
  /** Errors about syntax, terms and values have Cassandra 6's wording. */
  hasRewordedTermErrors: CASSANDRA_6,
  /** Nodes report the release, the CQL version and the system tables of Cassandra 6. */
  reportsCassandra6: CASSANDRA_6,

  // ScyllaDB's clauses and options
  /** `USING TIMEOUT` sets a request's deadline. */
  hasUsingTimeout: SCYLLA,
  /** `SELECT ... BYPASS CACHE`. */
  hasBypassCache: SCYLLA,
  /** `CREATE INDEX ON t ((partition key), column)`. */
  hasLocalIndexes: SCYLLA,
  /** The keyspace, table, view and index options of ScyllaDB's schema dumps. */
  hasScyllaOptions: SCYLLA,
  /** `IS NULL` and `IS NOT NULL` in a query on a table. */
  hasNullFilters: SCYLLA,
  /** `IF column LIKE pattern`. */
  hasLikeConditions: SCYLLA,
  /** `IF column NOT IN (...)`. */
  hasNotInConditions: SCYLLA,
  /** CREATE KEYSPACE needs neither a replication strategy nor a factor. */
  hasDefaultReplication: SCYLLA,
  /** A view's CLUSTERING ORDER BY may name only some clustering columns, in any order. The others are ascending. */
  hasPartialViewOrder: SCYLLA,
}

export type DialectPredicate = keyof typeof PREDICATES
export type Dialect = { readonly name: DialectName } & Readonly<Record<DialectPredicate, boolean>>

export const DIALECTS: Readonly<Record<DialectName, Dialect>> = {
  "cassandra-5": createDialect("cassandra-5"),
  "cassandra-6": createDialect("cassandra-6"),
  scylla: createDialect("scylla"),
}

export const DEFAULT_DIALECT: Dialect = DIALECTS["cassandra-5"]

/** Returns the dialect with the given name, or the default. Throws RangeError for an unknown name. */
export function dialectNamed(name: string = DEFAULT_DIALECT.name): Dialect {
  const known = DIALECT_NAMES.find((each) => each === name)
  if (known === undefined) throw new RangeError(`Unknown dialect '${name}': choose ${DIALECT_NAMES.join(", ")}`)
  return DIALECTS[known]
}

/** Returns the dialect of a context in which it is optional. */
export function dialectOf(context: { readonly dialect?: Dialect }): Dialect {
  return context.dialect ?? DEFAULT_DIALECT
}

/** The name of transactions in error messages. */
export function transactionsName({ followsAccord }: Dialect): string {
  return followsAccord ? "Accord" : "transactions"
}

/** Returns the dialect without the relations that it adds to CQL's grammar, or null if it adds none. */
export function withoutAddedRelations(dialect: Dialect): Dialect | null {
  if (!dialect.hasBetween && !dialect.hasNegatedRelations && !dialect.hasNotIn && !dialect.hasNullFilters) return null
  return { ...dialect, hasBetween: false, hasNegatedRelations: false, hasNotIn: false, hasNullFilters: false }
}

function createDialect(name: DialectName): Dialect {
  const predicates = Object.entries(PREDICATES).map(([predicate, names]) => [predicate, names.includes(name)])
  return { name, ...Object.fromEntries(predicates) }
}
