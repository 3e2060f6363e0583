// Finds the files of one backup in the storage of Medusa, a backup tool for Cassandra.
//
//   NODE/BACKUP/meta/tokenmap.json     the nodes of this node's data centre: { NODE: { tokens, dc, rack } }
//   NODE/BACKUP/meta/schema.cql
//   NODE/BACKUP/meta/manifest.json     written last: [{ objects: [{ path, size }] }]
//   NODE/BACKUP/data/KEYSPACE/TABLE/   the files of a full backup
//   NODE/data/KEYSPACE/TABLE/          the files of all differential backups
//   index/backup_index/BACKUP/         copies of the above, such as tokenmap_NODE.json
import { basename, dirname } from "node:path"
import { type NodeRecord, isSameNode } from "../ring/node-record.ts"
import { FileError, type FileTree, type SourceFile, contentOf, naming } from "./file-tree.ts"
import type { Skipped } from "./skipped.ts"
import { type Selection, chooseName, placeOf } from "./snapshots.ts"

const META_FILE = /^(.*)\/([^/]+)\/([^/]+)\/meta\/(?:tokenmap\.json|manifest\.json|schema\.cql)$/

type Manifest = readonly { readonly objects: readonly { readonly path: string; readonly size: number }[] }[]
type TokenMap = Readonly<Record<string, { readonly tokens?: string[]; readonly dc?: string; readonly rack?: string }>>

/** Returns null if the tree has no backup of Medusa. Throws if a node of any token map has not finished the backup. */
export function selectMedusaBackup(
  { root, files }: FileTree,
  wanted: string | undefined,
  skipped: Skipped,
): Selection | null {
  const found = files.flatMap(({ path }) => {
    const [, storage, node = "", name = ""] = META_FILE.exec(path) ?? []
    return storage === undefined || name === "snapshots" ? [] : [{ storage, node, name }]
  })
  const storages = [...new Set(found.map(({ storage }) => storage))]
  const [storage] = storages
  if (storage === undefined) return null
  if (storages.length > 1 || storage.length < root.length)
    throw new Error(`Name the folder that has the Medusa backups of all nodes of one cluster: ${storages.join(" or ")}`)
  const names = new Set(found.map((each) => each.name))
  const name = chooseName(root, "backup", [...names], wanted)
  const byPath = new Map(files.map((file) => [file.path, file]))
  const required = (path: string): SourceFile => {
    const file = byPath.get(`${storage}/${path}`)
    if (file === undefined)
      throw new FileError(`${storage}/${path}`, "the file is missing, so the backup is incomplete")
    return file
  }
  const meta = (node: string, file: string): SourceFile => required(`${node}/${name}/meta/${file}`)
  const present = [...new Set(found.filter((each) => each.name === name).map(({ node }) => node))]
  const tokenMaps = present.map((node) => readTokenMap(meta(node, "tokenmap.json")))
  const mapped = tokenMaps.flat()
  const finished = present.flatMap((node) => mapped.find((each) => each.name === node) ?? [])
  const absent = mapped.filter((node) => !finished.some((each) => isSameNode(each, node))).map((node) => node.name)
  const filesByNode = [...present, ...absent].map((node) => {
    const manifest = meta(node, "manifest.json")
    return naming(manifest, () => filesOf(manifest, node, name, required))
  })
  const parts = tokenMaps.map((tokenMap, at) => ({
    tokenMap,
    keyspaces: [...new Set(filesByNode[at]?.map(({ path }) => placeOf(dirname(path)).keyspace))],
  }))
  const selected = filesByNode.flat()
  const isSelected = new Set(selected)
  for (const file of files.filter((each) => each.path.startsWith(`${storage}/`) && !isSelected.has(each))) {
    const [first, second = "", third] = file.path.slice(storage.length + 1).split("/")
    const isDescription = third === "meta" || describesSnapshot(file.path)
    if (first === "index" || (isDescription && (second === name || second === "data"))) skipped.markUsed([file])
    else if (second === "data")
      skipped.add("the files that only other backups list in", `${storage}/${first}/data`, [file])
    else if (second !== name && names.has(second)) skipped.add("the other backups", second, [file])
  }
  const scripts = [meta(present[0] as string, "schema.cql")]
  // The index also knows the data centres whose folders were left out.
  const indexed = files.filter(({ path }) => path.startsWith(`${storage}/index/backup_index/${name}/tokenmap_`))
  const listed = [...mapped, ...indexed.flatMap(readTokenMap)]
  return { files: selected, scripts, tableFolders: [], medusa: { listed, finished, parts } }
}

function readTokenMap(file: SourceFile): NodeRecord[] {
  // Tokens are JSON numbers, which a double would round.
  const exact = (_: string, value: unknown, context?: { source?: string }): unknown =>
    typeof value === "number" ? context?.source : value
  return naming(file, () =>
    Object.entries(JSON.parse(contentOf(file).toString(), exact) as TokenMap).map(
      ([name, { tokens = [], dc = "", rack = "" }]) => ({
        name,
        hostId: null,
        dataCenter: dc,
        rack,
        tokens: tokens.sort(),
      }),
    ),
  )
}

/** A later differential backup may have overwritten the files that describe Cassandra's snapshot, so they are not read. */
function describesSnapshot(path: string): boolean {
  return ["manifest.json", "schema.cql"].includes(basename(path))
}

function filesOf(
  manifest: SourceFile,
  node: string,
  name: string,
  required: (path: string) => SourceFile,
): SourceFile[] {
  const objects = (JSON.parse(contentOf(manifest).toString()) as Manifest).flatMap((section) => section.objects)
  return objects
    .filter(({ path }) => !describesSnapshot(path))
    .map(({ path, size }) => {
      // The path starts with the prefix under which the backup was taken, and the backup may have moved since.
      const start = Math.max(0, path.indexOf(`${node}/data/`), path.indexOf(`${node}/${name}/data/`))
      const file = required(path.slice(start))
      if (file.bytes !== size)
        throw new FileError(file.path, `the file has ${file.bytes} bytes, but the backup lists ${size}`)
      return file
    })
}
