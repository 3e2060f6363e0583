// Sorts the chosen files into the folders of tables.
import { basename, dirname } from "node:path"
import { displayName } from "../../import/cql-text.ts"
import type { Definitions } from "../schema/definitions.ts"
import { hasSSTables } from "./components.ts"
import type { SourceFile } from "./file-tree.ts"
import type { Folder } from "./manifests.ts"
import type { Skipped } from "./skipped.ts"
import { indexOf, isIndexOrHidden, placeOf } from "./snapshots.ts"

export type TableFolder = Folder & Definitions["tables"][number] & { readonly script: Definitions | null }

/** A snapshot's script names its table, wherever the folder was copied to. Otherwise the path does. */
export function foldersOf(
  all: readonly SourceFile[],
  read: (script: SourceFile) => Definitions | null,
  skipped: Skipped,
): TableFolder[] {
  const byFolder = Map.groupBy(
    all.filter((file) => !isIndexOrHidden(file)),
    ({ path }) => dirname(path),
  )
  const indexes = Map.groupBy(all, (file) => indexOf(file)?.tableFolder)
  for (const file of all) {
    const index = indexOf(file)
    if (index === null) continue
    const name = displayName(placeOf(index.tableFolder).keyspace, index.name)
    skipped.add("the files of indexes, which are built again", name, [file])
  }
  return [...byFolder].flatMap(([path, inside]) => {
    const files = new Map(inside.map((file) => [basename(file.path), file]))
    const [file, place] = [files.get("schema.cql"), placeOf(path)]
    if (file === undefined && place.snapshot === null && !hasSSTables({ files })) return []
    skipped.markUsed(["schema.cql", "manifest.json"].flatMap((name) => files.get(name) ?? []))
    const script = file === undefined ? null : read(file)
    const indexFiles = new Set(indexes.get(path)?.map((each) => basename(each.path)))
    return [{ path, files, indexFiles, script, ...place, ...(script?.tables.length === 1 ? script.tables[0] : {}) }]
  })
}

/** Whether the folder is known only by a script for several tables. */
export function hasOnlyScript(folder: TableFolder): boolean {
  return (
    folder.id === null &&
    folder.script?.tables.length !== 1 &&
    !folder.files.has("manifest.json") &&
    !hasSSTables(folder)
  )
}

/** Leaves out the folders of earlier tables that had the same name. */
export function currentFolders(
  folders: readonly TableFolder[],
  given: Definitions | null,
  system: Definitions | null,
  skipped: Skipped,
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
  return folders.filter(({ id, path, files }) => {
    const isCurrent = id === null || current === null || id === current
    if (!isCurrent) skipped.add("the folders of another table of the same name", path, files.values())
    return isCurrent
  })
}
