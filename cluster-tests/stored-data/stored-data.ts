// Reads and writes the archives in testdata/. An archive is a directory tree as gzipped JSON, which maps each file's
// path to its content in base64.
import { readFileSync, readdirSync, statSync } from "node:fs"
import { gunzipSync, gzipSync } from "node:zlib"

/** Enough partitions that an SSTable needs a filter block. */
export const MANY_PARTITIONS = 4200

/** A vector<frozen<set<int>>, 1> as a client may bind it, with its set in descending order: [{9, 3}]. */
export const UNSORTED_VECTOR = Buffer.from("14" + "00000002" + "0000000400000009" + "0000000400000003", "hex")

export interface StoredData {
  readonly writtenAtMs: number
  readonly files: ReadonlyMap<string, Buffer>
}

/** Serialized as JSON; property names are part of the format. */
interface Archive {
  readonly writtenAtMs: number
  readonly files: Readonly<Record<string, string>>
}

/** Packs a directory into an archive. It omits lock files, which refer to a process, and the disk reserve. */
export function packDirectory(directory: string, writtenAtMs: number): Buffer {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .sort()
    .filter((path) => statSync(`${directory}/${path}`).isFile() && !/[/.]lock$|\/reserve$/.test(path))
  const files = Object.fromEntries(paths.map((path) => [path, readFileSync(`${directory}/${path}`, "base64")]))
  return gzipSync(JSON.stringify({ writtenAtMs, files } satisfies Archive), { level: 9 })
}

export function storedDataOf(commit: string): StoredData {
  const packed = readFileSync(new URL(`testdata/${commit}.json.gz`, import.meta.url))
  const { writtenAtMs, files } = JSON.parse(gunzipSync(packed).toString()) as Archive
  const decoded = Object.entries(files).map(([path, text]) => [path, Buffer.from(text, "base64")] as const)
  return { writtenAtMs, files: new Map(decoded) }
}

/** The names of all archives, as `storedDataOf` takes them. */
export function allArchives(): string[] {
  const names = readdirSync(new URL("testdata", import.meta.url)).sort()
  return names.flatMap((name) => /^(.*)\.json\.gz$/.exec(name)?.[1] ?? [])
}

/** The numbers of the nodes that have a directory among an archive's files, in ascending order. */
export function nodesOf(files: StoredData["files"]): number[] {
  const numbers = [...files.keys()].flatMap((path) => /^node(\d+)\//.exec(path)?.[1] ?? [])
  return [...new Set(numbers)].map(Number).sort((a, b) => a - b)
}
