// The files that real Cassandra wrote for small histories, with its answers. `oracle.ts --save FORMAT` makes them.
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { dirname, join, relative } from "node:path"
import { gunzipSync, gzipSync } from "node:zlib"
import { type FileTree, contentOf, directoryTree } from "../../cli/sstables/files/file-tree.ts"
import type { Answers } from "./answers.ts"

/** Contents by relative path. */
export type Files = Map<string, Buffer>

export interface Recording {
  readonly files: Files
  readonly answers: Answers
  /** When Cassandra gave the answers. */
  readonly nowSeconds: number
}

/** md is from 3.11.6 and na from 4.0-rc1, without descending columns, for some of which they reject literals. */
export const FORMATS = ["md", "me", "na", "nb", "oa", "da"] as const
const KEPT = /\/snapshots\/.*(-(Data|Statistics|CompressionInfo|CRC)\.db|\.crc32|\.json|\.cql)$/

export function saveRecording(directory: string, format: string): void {
  const kept = directoryTree(directory).files.filter(({ path }) => KEPT.test(path))
  const files = kept.map((file) => [relative(directory, file.path), contentOf(file).toString("latin1")])
  const path = join(directory, "answers.json")
  const answers = JSON.parse(readFileSync(path, "utf8")) as Answers
  const nowSeconds = Math.floor(statSync(path).mtimeMs / 1000)
  writeFileSync(pathOf(format), gzipSync(JSON.stringify({ files, answers, nowSeconds }), { level: 9 }))
}

export function recording(format: string): Recording {
  const saved = JSON.parse(gunzipSync(readFileSync(pathOf(format))).toString()) as Omit<Recording, "files"> & {
    files: [string, string][]
  }
  return { ...saved, files: new Map(saved.files.map(([path, text]) => [path, Buffer.from(text, "latin1")])) }
}

export function treeOf(files: Files): FileTree {
  return {
    root: "/in",
    folders: [],
    files: [...files].map(([path, content]) => ({
      path: `/in/${path}`,
      bytes: content.length,
      read: (at, bytes) => content.subarray(at, at + bytes),
    })),
  }
}

export function writeFiles(directory: string, files: Files): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), content)
  }
}

export function without(files: Files, pattern: RegExp): Files {
  return new Map([...files].filter(([path]) => !pattern.test(path)))
}

export function plus(files: Files, more: Readonly<Record<string, string>>): Files {
  return new Map([...files, ...Object.entries(more).map(([path, text]) => [path, Buffer.from(text)] as const)])
}

export function renamed(files: Files, pattern: string | RegExp, replacement: string): Files {
  return new Map([...files].map(([path, content]) => [path.replace(pattern, replacement), content]))
}

export function asDataDirectory(snapshot: Files): Files {
  return renamed(without(snapshot, /\.(json|cql)$/), /\/snapshots\/\w+/, "")
}

export function scriptOf(snapshot: Files): string {
  return [...snapshot].flatMap(([path, content]) => (path.endsWith(".cql") ? content.toString() : [])).join("\n")
}

/** Lays out a backup of two replicas as Medusa does. One is differential, and the other full. */
export function asMedusaBackup(snapshot: Files, name: string): Files {
  const backup: Files = new Map()
  for (const [node, folder] of Object.entries({ a: "a/data", b: `b/${name}/data` })) {
    const data = renamed(renamed(asDataDirectory(snapshot), "node1", folder), "/.", ".")
    const objects = [...data].map(([path, { length }]) => ({ path: `old-prefix/${path}`, size: length }))
    for (const entry of data) backup.set(...entry)
    backup.set(`${node}/${name}/meta/manifest.json`, Buffer.from(JSON.stringify([{ objects }])))
    backup.set(`${node}/${name}/meta/tokenmap.json`, Buffer.from('{"a": {}, "b": {}}'))
    backup.set(
      `${node}/${name}/meta/schema.cql`,
      Buffer.from(`CREATE TABLE system.odd ("" blob,,);\n${scriptOf(snapshot)}`),
    )
  }
  return backup
}

function pathOf(format: string): string {
  return join(import.meta.dirname, "testdata", `${format}.json.gz`)
}
