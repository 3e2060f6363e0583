// Groups the files of a table's folders into SSTables, and checks that none is missing.
import { basename } from "node:path"
import { FileError, type SourceFile, contentOf } from "./file-tree.ts"
import { type Folder, checkManifest } from "./manifests.ts"
import type { Skipped } from "./skipped.ts"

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

const COMPONENT = /^(.+)-(?:(?:Data|Statistics|CompressionInfo|CRC|Index|Partitions)\.db|TOC\.txt)/
/** The SSTable that any component belongs to, including those of SAI and SASI indexes. */
const OWNER = /^\w+-\w+-(?:big|bti)(?=-)/
const KNOWN_NAME = /^(?:(?:m[a-e]|n[ab]|oa)-\w+-big|da-\w+-bti)$/
const TRANSACTION_LOG = /_txn_.*\.log$/
const LOG_RECORD = /^(add|remove|commit|abort):\[(.*?)-?,\d+,\d+\]\[\d+\]$/i

export function hasSSTables({ files }: Pick<Folder, "files">): boolean {
  return [...files.keys()].some((name) => COMPONENT.test(name))
}

/** Whether Cassandra keeps a file of this name in the folder of a live table. */
export function isLiveFile(name: string): boolean {
  return OWNER.test(name) || TRANSACTION_LOG.test(name)
}

/** `folders` are those of one table, on any number of nodes. */
export function sstablesOf(folders: readonly Folder[], skipped: Skipped): SSTableFiles[] {
  return folders.flatMap((folder) => {
    checkManifest(folder, folders)
    const names = new Set([...folder.files.keys()].flatMap((name) => COMPONENT.exec(name)?.slice(1) ?? []))
    const byOwner = Map.groupBy(folder.files.values(), ({ path }) => OWNER.exec(basename(path))?.[0] ?? "")
    const logs = [...folder.files.values()].filter(({ path }) => TRANSACTION_LOG.test(basename(path)))
    for (const name of logs.flatMap(leftovers))
      if (names.delete(name))
        skipped.add(
          "what a transaction log marks as unfinished or replaced",
          `${folder.path}/${name}`,
          byOwner.get(name),
        )
    skipped.markUsed([...logs, ...[...names].flatMap((name) => byOwner.get(name) ?? [])])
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
