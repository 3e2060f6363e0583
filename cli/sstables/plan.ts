// Decides what to create and which SSTables to load into each table. It changes nothing, and finds missing and unknown
// files before the import begins.
import { readFileSync } from "node:fs"
import { basename, dirname } from "node:path"
import { displayName } from "../import/cql-text.ts"
import { isUserKeyspace } from "../import/read-schema.ts"
import { type Folder, hasSSTables, sstablesOf } from "./files/components.ts"
import { FileError, type FileTree, type SourceFile, contentOf, naming } from "./files/file-tree.ts"
import { selectMedusaBackup } from "./files/medusa.ts"
import { isIndexOrHidden, placeOf, selectSnapshot } from "./files/snapshots.ts"
import type { Drops } from "./format/columns.ts"
import { type SSTable, openSSTable } from "./format/header.ts"
import { type Definition, type Definitions, type SchemaTarget, keyspaceDefinition } from "./schema/definitions.ts"
import { readScript } from "./schema/script.ts"
import { readSystemSchema } from "./schema/system-schema.ts"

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
  readonly notes: readonly string[]
}

type TableFolder = Folder & Definitions["tables"][number] & { readonly script: Definitions | null }
type Note = (line: string) => void

const KIND_ORDER: readonly Definition["kind"][] = [
  "keyspace",
  "type",
  "function",
  "aggregate",
  "table",
  "index",
  "view",
]
const DEFAULT_REPLICATION = { class: "NetworkTopologyStrategy" }

export function planImport(tree: FileTree, options: PlanOptions, cluster: Omit<SchemaTarget, "wants">): Plan {
  const wants = (name: string): boolean =>
    isUserKeyspace(name) && (options.keyspace?.some((given) => isNamed(name, given)) ?? true)
  const target = { ...cluster, wants }
  const selection = selectMedusaBackup(tree, options.snapshot) ?? selectSnapshot(tree, options.snapshot)
  const notes = new Set(selection.notes)
  const note: Note = (line) => void notes.add(line)
  const { schema } = options
  const given =
    schema === undefined ? null : naming({ path: schema }, () => readScript(readFileSync(schema, "utf8"), target))
  // --schema must also help if the schema in the files is unreadable.
  const optional = (read: () => Definitions): Definitions | null => {
    try {
      return read()
    } catch (error) {
      if (given === null || !(error instanceof FileError)) throw error
      note(`skipped ${error.message}`)
      return null
    }
  }
  const script = (file: SourceFile): Definitions | null =>
    optional(() => naming(file, () => readScript(contentOf(file).toString(), target)))
  const folders = foldersOf(selection.files, script)
  if (!folders.some(hasSSTables)) throw new Error(`${tree.root} has no SSTables of Cassandra`)
  const byTable = Map.groupBy(folders, ({ keyspace, table }) => displayName(keyspace, table))
  const open = (chosen: readonly Folder[] = []): SSTable[] => sstablesOf(chosen, note).map(openSSTable)
  const system = optional(() =>
    readSystemSchema((table) => open(byTable.get(displayName("system_schema", table))), target),
  )
  const groups = [...byTable.values()].map((group) =>
    wants(group[0]?.keyspace ?? "") ? currentFolders(group, given, system, note) : group,
  )
  const found = [system, ...selection.scripts.map(script), ...groups.flat().map((folder) => folder.script)]
  const sources = [...found, given].filter((source) => source !== null)
  const views = new Set(
    sources.flatMap(({ elements }) => elements.filter(({ kind }) => kind === "view").map(({ name }) => name)),
  )
  const tables = groups.flatMap((group): TableFiles[] => {
    const { keyspace = "", table = "" } = group[0] ?? {}
    const name = displayName(keyspace, table)
    const sstables = wants(keyspace) && !views.has(name) ? open(group) : []
    return sstables.length === 0 ? [] : [{ keyspace, table, sstables, drops: dropsOf(group, sources, given) }]
  })
  const elements = elementsOf(given === null ? sources : [given], target)
  for (const name of options.keyspace ?? [])
    if (![...elements, ...tables].some(({ keyspace }) => isNamed(keyspace, name)))
      throw new Error(`${tree.root} has no user keyspace ${name}`)
  if (elements.length + tables.length === 0) throw new Error(`${tree.root} has only Cassandra's own keyspaces`)
  return { elements, tables, notes: [...new Set([...notes, ...sources.flatMap((source) => source.notes)])] }
}

/** Leaves out what the files say about another table of the same name. */
function dropsOf(folders: readonly TableFolder[], sources: readonly Definitions[], given: Definitions | null): Drops {
  const { keyspace, table, id } = folders[0] as TableFolder
  const isOther = (each: Definitions["tables"][number]): boolean =>
    each.keyspace === keyspace && each.table === table && id !== null && (each.id ?? id) !== id
  const drops = sources
    .flatMap((source) => (source !== given && source.tables.some(isOther) ? [] : source.drops))
    .filter((drop) => drop.table === displayName(keyspace, table))
  return new Map(drops.sort((a, b) => a.micros - b.micros).map(({ column, micros }) => [column, micros]))
}

function isNamed(keyspace: string, given: string): boolean {
  return [given.replace(/^"(.*)"$/, "$1"), given.toLowerCase()].includes(keyspace)
}

/** A snapshot's script names its table, wherever the folder was copied to. Otherwise the path does. */
function foldersOf(all: readonly SourceFile[], read: (script: SourceFile) => Definitions | null): TableFolder[] {
  const byFolder = Map.groupBy(
    all.filter((file) => !isIndexOrHidden(file)),
    ({ path }) => dirname(path),
  )
  return [...byFolder].flatMap(([path, inside]) => {
    const files = new Map(inside.map((file) => [basename(file.path), file]))
    const [file, place] = [files.get("schema.cql"), placeOf(path)]
    if (file === undefined && place.snapshot === null && !hasSSTables({ path, files })) return []
    const script = file === undefined ? null : read(file)
    return [{ path, files, script, ...place, ...(script?.tables.length === 1 ? script.tables[0] : {}) }]
  })
}

/** Leaves out the folders of earlier tables that had the same name. */
function currentFolders(
  folders: readonly TableFolder[],
  given: Definitions | null,
  system: Definitions | null,
  note: Note,
): TableFolder[] {
  const { keyspace, table } = folders[0] as TableFolder
  const idIn = (source: Definitions | null): string | null =>
    source?.tables.find((each) => each.keyspace === keyspace && each.table === table)?.id ?? null
  const ids = new Set(folders.flatMap(({ id }) => id ?? []))
  const current = ids.has(idIn(given) ?? "") ? idIn(given) : idIn(system)
  if (current === null && ids.size > 1) {
    const paths = folders.map(({ path }) => path).join(", ")
    throw new Error(
      `Several tables were named ${displayName(keyspace, table)}: ${paths}. Choose one with its WITH ID in --schema`,
    )
  }
  return folders.filter(({ id, path }) => {
    const isCurrent = id === null || current === null || id === current
    if (!isCurrent) note(`skipped ${path}, which belongs to another table of that name`)
    return isCurrent
  })
}

/** A later source replaces the definitions of an earlier one. */
function elementsOf(sources: readonly Definitions[], target: SchemaTarget): Definition[] {
  const defined = sources.flatMap(({ elements }) => elements).filter(({ keyspace }) => target.wants(keyspace))
  const defaults = [...new Set(defined.map(({ keyspace }) => keyspace))].map((name): Definition => {
    const definition = keyspaceDefinition(name, DEFAULT_REPLICATION, true, target)
    return { ...definition, notes: [`the schema lacks its replication, so it was created as ${definition.text}`] }
  })
  // Functions and aggregates can be overloaded.
  const identity = ({ kind, name, text }: Definition): string =>
    kind === "function" || kind === "aggregate" ? text : `${kind} ${name}`
  const unique = new Map([...defaults, ...defined].map((element) => [identity(element), element]))
  // The snapshots of older 3.11 releases describe a view as a table.
  for (const { kind, name } of defined) if (kind === "view") unique.delete(`table ${name}`)
  return [...unique.values()].sort((a, b) => KIND_ORDER.indexOf(a.kind) - KIND_ORDER.indexOf(b.kind))
}
