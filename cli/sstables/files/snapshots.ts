// Chooses one state of the data among Cassandra's folders: the live files, or one snapshot. A mix of states could bring
// back rows whose tombstones were purged in between.
//
//   KEYSPACE/TABLE-ID/                   live files
//   KEYSPACE/TABLE-ID/snapshots/NAME/    a snapshot, with manifest.json and schema.cql
//   KEYSPACE/TABLE-ID/backups/           incremental backups
//   …/.INDEX/                            the files of an index, in any of these
import { basename, dirname } from "node:path"
import type { FileTree, SourceFile } from "./file-tree.ts"

export interface Selection {
  readonly files: readonly SourceFile[]
  /** Files of CQL that describe the whole schema. */
  readonly scripts: readonly SourceFile[]
  readonly notes: readonly string[]
}

/** What a folder's path says about its files. */
export interface Place {
  readonly keyspace: string
  readonly table: string
  /** The table's id without hyphens. Folders from before Cassandra 2.1 have none. */
  readonly id: string | null
  readonly snapshot: string | null
  readonly isIncremental: boolean
}

const TABLE_FOLDER = /^(\w+)-([\da-f]{32})$/

export function placeOf(folder: string): Place {
  const [name, parent] = [basename(folder), basename(dirname(folder))]
  const [, table = name, id = null] = TABLE_FOLDER.exec(name) ?? []
  if (id === null && parent === "snapshots") return { ...placeOf(dirname(dirname(folder))), snapshot: name }
  if (name === "backups" && TABLE_FOLDER.test(parent)) return { ...placeOf(dirname(folder)), isIncremental: true }
  return { keyspace: parent, table, id, snapshot: null, isIncremental: false }
}

/** Medusa appends an index's name to the table's folder. Other hidden files, such as those of macOS, are no data either. */
export function isIndexOrHidden({ path }: SourceFile): boolean {
  return /(\/|-[\da-f]{32})\.[^/]+\/[^/]+$|\/\.[^/]+$/.test(path)
}

export function selectSnapshot({ root, files }: FileTree, wanted: string | undefined): Selection {
  const placed = files
    .filter((file) => !isIndexOrHidden(file))
    .map((file) => ({ file, ...placeOf(dirname(file.path)) }))
  const usable = placed.filter(({ isIncremental }) => isIncremental === placeOf(root).isIncremental)
  const notes = usable.length < placed.length ? ["skipped the incremental backups in the folders named backups"] : []
  const names = [...new Set(usable.flatMap(({ snapshot }) => snapshot ?? []))]
  const hasLiveFiles = usable.some(({ file, snapshot }) => snapshot === null && file.path.endsWith(".db"))
  const isLive = wanted === undefined && (hasLiveFiles || names.length === 0)
  if (isLive && names.length > 0)
    notes.push(`reading the live files; --snapshot reads one of ${names.join(", ")} instead`)
  const chosen = isLive ? null : chooseName(root, "snapshot", names, wanted)
  const selected = usable.filter(({ snapshot }) => snapshot === chosen).map(({ file }) => file)
  const unused = [...dataDirectories(usable.map(({ file }) => file))].filter(
    (path) => !selected.some((file) => file.path.startsWith(`${path}/`)),
  )
  if (unused.length > 0)
    throw new Error(
      `Nothing would be read from ${unused.join(", ")}, for lack of ${chosen === null ? "live files" : `the snapshot ${chosen}`}. ` +
        "Give all nodes' snapshots one name (nodetool snapshot -t), or leave those folders out",
    )
  return { files: selected, scripts: [], notes }
}

function dataDirectories(files: readonly SourceFile[]): Set<string> {
  return new Set(files.flatMap(({ path }) => /^(.*)\/\w+\/\w+-[\da-f]{32}\//.exec(path)?.slice(1) ?? []))
}

/** Returns the wanted name, or else the only one. */
export function chooseName(root: string, what: string, found: readonly string[], wanted: string | undefined): string {
  const names = [...new Set(found)].sort()
  if (wanted === undefined && names.length > 1)
    throw new Error(`${root} has several ${what}s. Choose one with --snapshot: ${names.join(", ")}`)
  if (wanted !== undefined && !names.includes(wanted))
    throw new Error(`${root} has no ${what} named '${wanted}'. It has ${names.join(", ") || "none"}`)
  return wanted ?? (names[0] as string)
}
