// Restores one keyspace or table of a backup into a running cluster. Roles and other tables are left alone.
import { findKeyspace } from "../../cql/catalog/edit.ts"
import { tableElements } from "../../cql/describe/describe-elements.ts"
import { withLatestVersions } from "../../cql/views/stored/versions.ts"
import { resolveKeyspace } from "../../data/schema/resolve-schema.ts"
import type { KeyspaceDescriptor, TableId } from "../../data/schema/schema.ts"
import type { BackupManifest } from "../../node/admin/backup-manifest.ts"
import { type RestoredNames, restoredTables } from "../../node/admin/restored-part.ts"

export interface Part extends RestoredNames {
  /** Accepts tables that have rows. */
  readonly isMerge: boolean
}

export interface PartOptions {
  readonly keyspace?: string
  readonly table?: string
  readonly as?: string
  readonly merge?: boolean
}

/** Returns null for the whole backup, or the text of a usage error. */
export function partOf({ keyspace, table, as, merge }: PartOptions): Part | string | null {
  if (keyspace === undefined)
    return (table ?? as ?? merge) === undefined ? null : "--table, --as and --merge need --keyspace"
  const names = as?.split(".") ?? [table ?? keyspace]
  if (names.length > (table === undefined ? 1 : 2))
    return `--as needs ${table === undefined ? "a keyspace" : "[KEYSPACE.]TABLE"}`
  const toTable = table === undefined ? null : (names.pop() as string)
  return { keyspace, table: table ?? null, toKeyspace: names[0] ?? keyspace, toTable, isMerge: merge === true }
}

/** Leaves out the files of other tables, so that they are neither read nor need to be intact. */
export function withFilesOf<Manifest extends BackupManifest>(manifest: Manifest, part: Part | null): Manifest {
  if (part === null) return manifest
  const ids = new Set(restoredTables(manifest.schema, part).map(({ id }) => id))
  const nodes = manifest.nodes.map((node) => ({
    ...node,
    tables: node.tables.filter(({ table }) => ids.has(table.id)),
  }))
  return { ...manifest, nodes }
}

/** Tells how to create the views that were not restored. */
export function omittedViewsWarning({ schema }: BackupManifest, part: Part, ids: readonly TableId[]): string {
  if (ids.length === 0) return ""
  const keyspace = resolveKeyspace(findKeyspace(withLatestVersions(schema), part.keyspace) as KeyspaceDescriptor)
  const views = ids.flatMap((id) => [...keyspace.tables.values()].filter((table) => table.id === id))
  const statements = views.flatMap((view) => tableElements(keyspace, view)).map((each) => each.text(false))
  return `warning: these views are not restored, because their names are taken, or they read or fill other tables or read renamed fields:\n${statements.join("\n")}\n`
}
