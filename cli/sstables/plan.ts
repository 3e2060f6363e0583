// Decides what to create and which SSTables to load into each table. It changes nothing, and finds missing and unknown
// files before the import begins.
import { displayName } from "../import/cql-text.ts"
import { isUserKeyspace } from "../import/read-schema.ts"
import { hasSSTables, sstablesOf } from "./files/components.ts"
import type { FileTree, SourceFile } from "./files/file-tree.ts"
import type { Folder } from "./files/manifests.ts"
import { selectMedusaBackup } from "./files/medusa.ts"
import { Skipped } from "./files/skipped.ts"
import { selectSnapshot } from "./files/snapshots.ts"
import { type TableFolder, currentFolders, foldersOf, hasOnlyScript } from "./files/table-folders.ts"
import type { Drops } from "./format/columns.ts"
import { type SSTable, openSSTable } from "./format/header.ts"
import type { Coverage } from "./ring/coverage.ts"
import { coverageOf } from "./ring/evidence.ts"
import type { Definition, SchemaTarget } from "./schema/definitions.ts"
import { withHeaderTypes } from "./schema/header-types.ts"
import { dropsOf, elementsOf } from "./schema/merge-definitions.ts"
import { SchemaSources } from "./schema/sources.ts"

export interface PlanOptions {
  readonly keyspace?: readonly string[]
  /** The name of a snapshot, or of a backup of Medusa. */
  readonly snapshot?: string
  /** The path of a CQL script that replaces the schema in the files. */
  readonly schema?: string
}

export interface TableFiles {
  readonly keyspace: string
  readonly table: string
  /** Never empty. */
  readonly sstables: readonly SSTable[]
  readonly drops: Drops
}

export interface Plan {
  /** Each follows those that it depends on. */
  readonly elements: readonly Definition[]
  readonly tables: readonly TableFiles[]
  readonly coverage: Coverage
  /** Names everything that is skipped. */
  readonly notes: readonly string[]
}

export function planImport(tree: FileTree, options: PlanOptions, cluster: Omit<SchemaTarget, "wants">): Plan {
  const wants = (name: string): boolean =>
    isUserKeyspace(name) && (options.keyspace?.some((given) => isNamed(name, given)) ?? true)
  const target = { ...cluster, wants }
  const skipped = new Skipped(tree)
  const selection =
    selectMedusaBackup(tree, options.snapshot, skipped) ?? selectSnapshot(tree, options.snapshot, skipped)
  const sources = new SchemaSources(options.schema, target, skipped)
  const { given } = sources
  const folders = foldersOf(selection.files, (file) => sources.script(file), skipped)
  if (!folders.some(hasSSTables))
    throw new Error([`${tree.root} has no SSTables of Cassandra`, ...skipped.notes()].join("; "))
  const byTable = Map.groupBy(
    folders.filter((folder) => !hasOnlyScript(folder)),
    ({ keyspace, table }) => displayName(keyspace, table),
  )
  const open = (chosen: readonly Folder[] = []): SSTable[] => sstablesOf(chosen, skipped).map(openSSTable)
  const system = sources.system((table) => open(byTable.get(displayName("system_schema", table))))
  const groups = [...byTable.values()]
    .filter((group) => isWanted(group, target, skipped))
    .map((group) => currentFolders(group, given, system, skipped))
    .filter((group) => group.length > 0)
  // Scripts lack what their writers do not know, such as masks, so Cassandra's own tables come first.
  const scripts = [
    ...[...groups.flat(), ...folders.filter(hasOnlyScript)].map((folder) => folder.script),
    ...selection.scripts.map((file) => sources.script(file)),
  ]
  const recorded = [system, ...scripts].filter((source) => source !== null)
  const found = elementsOf(recorded, target)
  const defined = given === null ? found : elementsOf([given], target)
  const views = new Set([...found, ...defined].filter(({ kind }) => kind === "view").map(({ name }) => name))
  const tables = groups.flatMap((group): TableFiles[] => {
    const first = group[0] as TableFolder
    const { keyspace, table } = first
    if (views.has(displayName(keyspace, table))) {
      skipped.add("the files of views, which are built again", displayName(keyspace, table), filesIn(group))
      return []
    }
    const sstables = open(group)
    return sstables.length === 0 ? [] : [{ keyspace, table, sstables, drops: dropsOf(first, recorded, given) }]
  })
  const elements = given === null ? withHeaderTypes(defined, tables, skipped) : defined
  for (const name of options.keyspace ?? [])
    if (![...elements, ...tables].some(({ keyspace }) => isNamed(keyspace, name)))
      throw new Error(`${tree.root} has no user keyspace ${name}`)
  if (elements.length + tables.length === 0) throw new Error(`${tree.root} has only Cassandra's own keyspaces`)
  const names = new Set(defined.map(({ name }) => name))
  for (const { kind, name } of found)
    if (kind !== "keyspace" && !names.has(name)) skipped.add("the definitions that --schema lacks", `${kind} ${name}`)
  const coverage = coverageOf({
    selection,
    folders,
    recorded,
    tables: [...groups.flat(), ...recorded.flatMap((source) => source.tables)].filter(
      ({ keyspace, table }) => wants(keyspace) && !views.has(displayName(keyspace, table)),
    ),
    nodeTable: (table) => open(byTable.get(displayName("system", table))),
  })
  const notes = new Set([...skipped.notes(), ...[...recorded, given].flatMap((source) => source?.notes ?? [])])
  return { elements, tables, coverage, notes: [...notes] }
}

function isWanted(folders: readonly TableFolder[], { wants }: SchemaTarget, skipped: Skipped): boolean {
  const { keyspace } = folders[0] as TableFolder
  if (wants(keyspace)) return true
  const what = isUserKeyspace(keyspace) ? "the keyspaces that --keyspace does not name" : "Cassandra's own keyspaces"
  skipped.add(what, keyspace, filesIn(folders))
  return false
}

function filesIn(folders: readonly Folder[]): SourceFile[] {
  return folders.flatMap(({ files }) => [...files.values()])
}

function isNamed(keyspace: string, given: string): boolean {
  return [given.replace(/^"(.*)"$/, "$1"), given.toLowerCase()].includes(keyspace)
}
