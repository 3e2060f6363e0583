// Describes a statement for the audit log. The names come from the syntax tree, so they are those that the user wrote,
// even if the plan reads another table or the object does not exist.
import type { Statement } from "./language/ast.ts"
import { tablesIn } from "./language/query-tree.ts"

export const AUDIT_CATEGORIES = ["AUTH", "DCL", "DDL", "DML", "QUERY", "OTHER", "ERROR", "PREPARE"] as const
export type AuditCategory = (typeof AUDIT_CATEGORIES)[number]

/** A keyspace, or a table or another object in it. */
export interface AuditTarget {
  readonly keyspace: string | null
  readonly name?: string
}

export interface AuditSubject {
  /** The name in Cassandra's AuditLogEntryType, if it has the statement. */
  readonly type: string
  readonly category: AuditCategory
  readonly targets: readonly AuditTarget[]
}

const TYPES: Readonly<Record<Statement["kind"], readonly [string, AuditCategory]>> = {
  select: ["SELECT", "QUERY"],
  insert: ["UPDATE", "DML"],
  insertJson: ["UPDATE", "DML"],
  update: ["UPDATE", "DML"],
  delete: ["DELETE", "DML"],
  batch: ["BATCH", "DML"],
  transaction: ["TRANSACTION", "DML"],
  truncate: ["TRUNCATE", "DDL"],
  createKeyspace: ["CREATE_KEYSPACE", "DDL"],
  alterKeyspace: ["ALTER_KEYSPACE", "DDL"],
  dropKeyspace: ["DROP_KEYSPACE", "DDL"],
  createTable: ["CREATE_TABLE", "DDL"],
  copyTable: ["CREATE_TABLE_LIKE", "DDL"],
  alterTable: ["ALTER_TABLE", "DDL"],
  dropTable: ["DROP_TABLE", "DDL"],
  createView: ["CREATE_VIEW", "DDL"],
  alterView: ["ALTER_VIEW", "DDL"],
  dropView: ["DROP_VIEW", "DDL"],
  viewLog: ["ALTER_TABLE", "DDL"],
  createType: ["CREATE_TYPE", "DDL"],
  alterType: ["ALTER_TYPE", "DDL"],
  dropType: ["DROP_TYPE", "DDL"],
  createIndex: ["CREATE_INDEX", "DDL"],
  dropIndex: ["DROP_INDEX", "DDL"],
  createFunction: ["CREATE_FUNCTION", "DDL"],
  dropFunction: ["DROP_FUNCTION", "DDL"],
  createAggregate: ["CREATE_AGGREGATE", "DDL"],
  dropAggregate: ["DROP_AGGREGATE", "DDL"],
  createTrigger: ["CREATE_TRIGGER", "DDL"],
  dropTrigger: ["DROP_TRIGGER", "DDL"],
  annotate: ["COMMENT", "DDL"],
  createRole: ["CREATE_ROLE", "DCL"],
  alterRole: ["ALTER_ROLE", "DCL"],
  dropRole: ["DROP_ROLE", "DCL"],
  grantRole: ["GRANT", "DCL"],
  grantPermissions: ["GRANT", "DCL"],
  revokeRole: ["REVOKE", "DCL"],
  revokePermissions: ["REVOKE", "DCL"],
  listPermissions: ["LIST_PERMISSIONS", "DCL"],
  listRoles: ["LIST_ROLES", "DCL"],
  listUsers: ["LIST_USERS", "DCL"],
  listSuperusers: ["LIST_SUPERUSERS", "DCL"],
  addIdentity: ["CREATE_IDENTITY", "DCL"],
  dropIdentity: ["DROP_IDENTITY", "DCL"],
  use: ["USE_KEYSPACE", "OTHER"],
  describe: ["DESCRIBE", "OTHER"],
  explain: ["EXPLAIN", "OTHER"],
  preview: ["PREVIEW", "QUERY"],
  viewJob: ["VIEW_JOB", "OTHER"],
  viewWait: ["VIEW_JOB", "OTHER"],
}

/** `keyspace` is the session's current keyspace. */
export function auditSubjectOf(statement: Statement, keyspace: string | null): AuditSubject {
  const isReadOnly = statement.kind === "transaction" && statement.writes.length === 0
  return {
    type: typeOf(statement),
    category: isReadOnly ? "QUERY" : TYPES[statement.kind][1],
    targets: targetsOf(statement).map((target) => (target.keyspace === null ? { ...target, keyspace } : target)),
  }
}

function typeOf(statement: Statement): string {
  if (statement.kind === "preview" && statement.isSelect) return TYPES[statement.isExplained ? "explain" : "select"][0]
  if (statement.kind !== "annotate") return TYPES[statement.kind][0]
  const { annotation, target, part } = statement
  const object = target === "TABLE" && part !== null ? "COLUMN" : target
  return `${annotation === "comment" ? "COMMENT" : "SECURITY_LABEL"}_${object}`
}

function targetsOf(statement: Statement): readonly AuditTarget[] {
  switch (statement.kind) {
    case "batch":
      return statement.statements.map(({ table }) => table)
    case "transaction":
      return [...statement.lets, statement.select, ...statement.writes].flatMap((part) => part?.statement.table ?? [])
    case "explain":
      return targetsOf(statement.explained)
    case "preview": {
      const { query, view } = statement.definition
      return tablesIn(query).map(({ keyspace, name }) => ({ keyspace: keyspace ?? view.keyspace, name }))
    }
    case "viewWait":
      return statement.views ?? [{ keyspace: statement.keyspace }]
    case "describe":
      return "keyspace" in statement.target ? [statement.target] : []
    case "annotate":
      return [statement.target === "KEYSPACE" ? { keyspace: statement.keyspace ?? statement.name } : statement]
    case "createIndex": {
      const { table, index } = statement
      return [{ keyspace: table.keyspace ?? index?.keyspace ?? null, name: (index ?? table).name }]
    }
    case "grantPermissions":
    case "revokePermissions":
    case "listPermissions": {
      const { resource } = statement
      if (resource === null || !("keyspace" in resource)) return []
      return resource.kind === "allFunctions" && resource.keyspace === null ? [] : [resource]
    }
    default:
      if ("table" in statement) return [statement.table]
      if ("view" in statement) return [statement.view]
      if ("type" in statement) return [statement.type]
      if ("index" in statement) return [statement.index]
      if ("function" in statement) return [statement.function]
      if ("aggregate" in statement) return [statement.aggregate]
      return "keyspace" in statement ? [{ keyspace: statement.keyspace }] : []
  }
}
