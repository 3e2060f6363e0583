// Chooses one state of the data among Cassandra's folders: the live files, or one snapshot. A mix of states could bring
// back rows whose tombstones were purged in between.
//
//   KEYSPACE/TABLE-ID/                   live files
//   KEYSPACE/TABLE-ID/snapshots/NAME/    a snapshot, with manifest.json and schema.cql
//   KEYSPACE/TABLE-ID/backups/           incremental backups
//   …/.INDEX/                            the files of an index, in any of these
import { basename, dirname } from "node:path"
import { displayName } from "../../import/cql-text.ts"
import type { NodeRecord } from "../ring/node-record.ts"
import type { MedusaPart } from "../ring/token-maps.ts"
import { isLiveFile } from "./components.ts"
import type { FileTree, SourceFile } from "./file-tree.ts"
import type { Skipped } from "./skipped.ts"

export interface Selection {
  readonly files: readonly SourceFile[]
  /** Files of CQL that describe the whole schema. */
  readonly scripts: readonly SourceFile[]
  /** The folders that show that a node's copy of a table is here, even if the node had no SSTables of it. */
  readonly tableFolders: readonly string[]
  /** The nodes of Medusa's token maps, and those of them whose manifests vouch for all their tables. */
  readonly medusa?: {
    readonly listed: readonly NodeRecord[]
    readonly finished: readonly NodeRecord[]
    readonly parts: readonly MedusaPart[]
  }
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
const INDEX_FILE = /^(.*)(?:\/|(?<=-[\da-f]{32}))\.(\w+)\/\w+-\w+-(?:big|bti)-[^/]+$/

export function placeOf(folder: string): Place {
  const [name, parent] = [basename(folder), basename(dirname(folder))]
  const [, table = name, id = null] = TABLE_FOLDER.exec(name) ?? []
  if (id === null && parent === "snapshots") return { ...placeOf(dirname(dirname(folder))), snapshot: name }
  if (name === "backups" && TABLE_FOLDER.test(parent)) return { ...placeOf(dirname(folder)), isIncremental: true }
  return { keyspace: parent, table, id, snapshot: null, isIncremental: false }
}

/** For a file of an index, returns the index's name and the folder of its table. Medusa joins the two in one name. */
export function indexOf({ path }: SourceFile): { readonly name: string; readonly tableFolder: string } | null {
  const [, tableFolder, name = ""] = INDEX_FILE.exec(path) ?? []
  return tableFolder === undefined ? null : { name, tableFolder }
}

/** Hidden files, such as those of macOS, are no data. */
export function isIndexOrHidden({ path }: SourceFile): boolean {
  return /(\/|-[\da-f]{32})\.[^/]+\/[^/]+$|\/\.[^/]+$/.test(path)
}

export function selectSnapshot(tree: FileTree, wanted: string | undefined, skipped: Skipped): Selection {
  const { root, files } = tree
  const placed = files.map((file) => {
    const folder = indexOf(file)?.tableFolder ?? dirname(file.path)
    return { file, folder, ...placeOf(folder) }
  })
  const isUsable = ({ isIncremental }: Place): boolean => isIncremental === placeOf(root).isIncremental
  const usable = placed.filter((each) => isUsable(each) && !isIndexOrHidden(each.file))
  const names = [...new Set(usable.flatMap(({ snapshot }) => snapshot ?? []))]
  const hasLiveFiles = usable.some(({ file, snapshot }) => snapshot === null && file.path.endsWith(".db"))
  const isLive = wanted === undefined && (hasLiveFiles || names.length === 0)
  const chosen = isLive ? null : chooseName(root, "snapshot", names, wanted)
  const isChosen = (place: Place): boolean => isUsable(place) && place.snapshot === chosen
  const selected = usable.filter(isChosen).map(({ file }) => file)
  const unused = [...dataDirectories(usable.map(({ file }) => file))].filter(
    (path) => !selected.some((file) => file.path.startsWith(`${path}/`)),
  )
  if (unused.length > 0)
    throw new Error(
      `Nothing would be read from ${unused.join(", ")}, for lack of ${chosen === null ? "live files" : `the snapshot ${chosen}`}. ` +
        "Give all nodes' snapshots one name (nodetool snapshot -t), or leave those folders out",
    )
  for (const { file, folder, ...place } of placed.filter((each) => !isChosen(each))) {
    if (place.isIncremental) skipped.add("the incremental backups of", displayName(place.keyspace, place.table), [file])
    else if (place.snapshot !== null) skipped.add("the snapshots that --snapshot does not name", place.snapshot, [file])
    else if (place.id !== null) skipped.add("the live files in", dirname(dirname(folder)), [file])
  }
  const tableFolders = isLive
    ? liveFolders(tree, selected).filter((path) => isChosen(placeOf(path)))
    : selected.filter(({ path }) => basename(path) === "manifest.json").map(({ path }) => dirname(path))
  return { files: placed.filter(isChosen).map(({ file }) => file), scripts: [], tableFolders }
}

/** Leaves out the folders with a foreign file, which may be an archive of their SSTables. */
function liveFolders({ folders }: FileTree, files: readonly SourceFile[]): string[] {
  const live = new Set([...folders, ...files.map(({ path }) => dirname(path))])
  for (const { path } of files) if (!isLiveFile(basename(path))) live.delete(dirname(path))
  return [...live]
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
