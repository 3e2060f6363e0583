// Groups the files of a table's folders into SSTables, and checks that none is missing.
import { basename } from "node:path"
import { FileError, type SourceFile, contentOf, naming } from "./file-tree.ts"

/** The components that a sequential read uses. */
export interface SSTableFiles {
  /** Two letters. */
  readonly version: string
  readonly data: SourceFile
  readonly statistics: SourceFile
  readonly isCompressed: boolean
  /** CompressionInfo.db, or CRC.db if the data is not compressed. */
  readonly chunks: SourceFile
  readonly digest: SourceFile | null
}

export interface Folder {
  readonly path: string
  /** By name. */
  readonly files: ReadonlyMap<string, SourceFile>
}

const COMPONENT = /^(.+)-(?:(?:Data|Statistics|CompressionInfo|CRC|Index|Partitions)\.db|TOC\.txt)/
const KNOWN_NAME = /^(?:(?:m[a-e]|n[ab]|oa)-\w+-big|da-\w+-bti)$/
const TRANSACTION_LOG = /_txn_.*\.log$/
const LOG_RECORD = /^(add|remove|commit|abort):\[(.*?)-?,\d+,\d+\]\[\d+\]$/i

export function hasSSTables({ files }: Folder): boolean {
  return [...files.keys()].some((name) => COMPONENT.test(name))
}

/** `folders` are those of one table, on any number of nodes. */
export function sstablesOf(folders: readonly Folder[], note: (line: string) => void): SSTableFiles[] {
  return folders.flatMap((folder) => {
    checkManifest(folder, folders)
    const names = new Set([...folder.files.keys()].flatMap((name) => COMPONENT.exec(name)?.slice(1) ?? []))
    for (const log of [...folder.files.values()].filter(({ path }) => TRANSACTION_LOG.test(basename(path))))
      for (const name of leftovers(log))
        if (names.delete(name))
          note(`skipped ${folder.path}/${name}, which is a leftover according to ${basename(log.path)}`)
    return [...names].map((name) => componentsOf(folder, name))
  })
}

function componentsOf({ path, files }: Folder, name: string): SSTableFiles {
  if (!KNOWN_NAME.test(name))
    throw new FileError(`${path}/${name}-Data.db`, "unknown format; the known ones are ma to me, na, nb, oa and da")
  const required = (component: string): SourceFile => {
    const file = files.get(`${name}-${component}`)
    if (file === undefined) throw new FileError(`${path}/${name}-${component}`, "the file is missing")
    return file
  }
  const [data, statistics] = [required("Data.db"), required("Statistics.db")]
  const isCompressed = files.has(`${name}-CompressionInfo.db`)
  if (!isCompressed && !files.has(`${name}-CRC.db`))
    throw new FileError(data.path, "its CompressionInfo.db or CRC.db is missing")
  const chunks = required(isCompressed ? "CompressionInfo.db" : "CRC.db")
  return {
    version: name.slice(0, 2),
    data,
    statistics,
    isCompressed,
    chunks,
    digest: files.get(`${name}-Digest.crc32`) ?? null,
  }
}

/** Returns what Cassandra would delete at startup: the inputs of a committed compaction, or the outputs of any other. */
function leftovers(log: SourceFile): string[] {
  const lines = contentOf(log).toString().trim().split(/\r?\n/)
  const records = lines.flatMap((line, at) => {
    const [, kind, path = ""] = LOG_RECORD.exec(line) ?? []
    if (kind !== undefined) return [{ kind: kind.toLowerCase(), name: basename(path) }]
    // A crash can tear only the last line.
    if (at < lines.length - 1) throw new FileError(log.path, `line ${at + 1} is damaged`)
    return []
  })
  const unwanted = records.at(-1)?.kind === "commit" ? "remove" : "add"
  return records.filter(({ kind }) => kind === unwanted).map(({ name }) => name)
}

/** A node with several data directories writes a snapshot's manifest to only one of them. */
function checkManifest(folder: Folder, all: readonly Folder[]): void {
  const manifest = folder.files.get("manifest.json")
  if (manifest === undefined) return
  // Folders of one node have no SSTable in common.
  const isOfOtherNode = ({ files }: Folder): boolean =>
    files.has("manifest.json") || [...files.keys()].some((name) => COMPONENT.test(name) && folder.files.has(name))
  const candidates = [folder, ...all.filter((each) => !isOfOtherNode(each))]
  naming(manifest, () => {
    for (const name of (JSON.parse(contentOf(manifest).toString()) as { files: string[] }).files)
      if (!name.startsWith(".") && !candidates.some(({ files }) => files.has(name)))
        throw new FileError(`${folder.path}/${name}`, "the file is missing, although manifest.json lists it")
  })
}
