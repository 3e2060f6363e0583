// Checks a snapshot against its manifest.json, which lists the Data.db files of one table on one node.
import { FileError, type SourceFile, commonDepth, contentOf, naming } from "./file-tree.ts"

export interface Folder {
  readonly path: string
  /** By name. */
  readonly files: ReadonlyMap<string, SourceFile>
  /** The names of the files in the folders of its indexes. */
  readonly indexFiles: ReadonlySet<string>
}

/** `all` are the folders of the table, on any number of nodes. Throws FileError if a listed file is missing. */
export function checkManifest(folder: Folder, all: readonly Folder[]): void {
  const elsewhere = listsIndexInstead(folder) ? [] : listedIn(folder).filter((name) => !folder.files.has(name))
  const disks = elsewhere.length === 0 ? [] : otherDisksOf(folder, all)
  for (const name of elsewhere)
    if (!name.startsWith(".") && !disks.some(({ files }) => files.has(name)))
      throw new FileError(`${folder.path}/${name}`, "the file is missing, although manifest.json lists it")
}

/**
 * Older releases of 3.11 overwrite the manifest of a table with that of its index (CASSANDRA-10968). Later ones list an
 * index's files too, but with their folder.
 */
export function listsIndexInstead(folder: Folder): boolean {
  const names = folder.indexFiles.size === 0 ? [] : listedIn(folder)
  return names.length > 0 && names.every((name) => name.startsWith("m") && folder.indexFiles.has(name))
}

function listedIn({ files }: Folder): string[] {
  const manifest = files.get("manifest.json")
  if (manifest === undefined) return []
  return naming(manifest, () => (JSON.parse(contentOf(manifest).toString()) as { files: string[] }).files.map(String))
}

/**
 * A node with several data directories writes the manifest to only one of them. Its other folders have no SSTable in
 * common with that one, and are no nearer to the manifest of another node.
 */
function otherDisksOf(folder: Folder, all: readonly Folder[]): Folder[] {
  const withManifests = all.filter(({ files }) => files.has("manifest.json"))
  return all.filter(
    (other) =>
      !other.files.has("manifest.json") &&
      ![...other.files.keys()].some((name) => name.endsWith(".db") && folder.files.has(name)) &&
      withManifests.every(({ path }) => commonDepth(path, other.path) <= commonDepth(folder.path, other.path)),
  )
}
