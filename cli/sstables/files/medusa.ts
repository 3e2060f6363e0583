// Finds the files of one backup in the storage of Medusa, a backup tool for Cassandra.
//
//   NODE/BACKUP/meta/tokenmap.json     an object with a key for every node of the cluster
//   NODE/BACKUP/meta/schema.cql
//   NODE/BACKUP/meta/manifest.json     written last: [{ objects: [{ path, size }] }]
//   NODE/BACKUP/data/KEYSPACE/TABLE/   the files of a full backup
//   NODE/data/KEYSPACE/TABLE/          the files of all differential backups
import { basename } from "node:path"
import { FileError, type FileTree, type SourceFile, contentOf, naming } from "./file-tree.ts"
import { type Selection, chooseName } from "./snapshots.ts"

const META_FILE = /^(.*)\/([^/]+)\/([^/]+)\/meta\/(?:tokenmap\.json|manifest\.json|schema\.cql)$/

type Manifest = readonly { readonly objects: readonly { readonly path: string; readonly size: number }[] }[]

/** Returns null if the tree has no backup of Medusa. */
export function selectMedusaBackup({ root, files }: FileTree, wanted: string | undefined): Selection | null {
  const found = files.flatMap(({ path }) => {
    const [, storage, node = "", name = ""] = META_FILE.exec(path) ?? []
    return storage === undefined || name === "snapshots" ? [] : [{ storage, node, name }]
  })
  const storages = [...new Set(found.map(({ storage }) => storage))]
  const [storage] = storages
  if (storage === undefined) return null
  if (storages.length > 1 || storage.length < root.length)
    throw new Error(`Name the folder that has the Medusa backups of all nodes of one cluster: ${storages.join(" or ")}`)
  const name = chooseName(
    root,
    "backup",
    found.map((each) => each.name),
    wanted,
  )
  const byPath = new Map(files.map((file) => [file.path, file]))
  const required = (path: string): SourceFile => {
    const file = byPath.get(`${storage}/${path}`)
    if (file === undefined)
      throw new FileError(`${storage}/${path}`, "the file is missing, so the backup is incomplete")
    return file
  }
  const present = found.filter((each) => each.name === name).map(({ node }) => node)
  const ring = required(`${present[0]}/${name}/meta/tokenmap.json`)
  const members = naming(ring, () => Object.keys(JSON.parse(contentOf(ring).toString()) as object))
  const listed = [...new Set([...present, ...members])].flatMap((node) => {
    const manifest = required(`${node}/${name}/meta/manifest.json`)
    return naming(manifest, () => filesOf(manifest, node, name, required))
  })
  return { files: listed, scripts: [required(`${present[0]}/${name}/meta/schema.cql`)], notes: [] }
}

function filesOf(
  manifest: SourceFile,
  node: string,
  name: string,
  required: (path: string) => SourceFile,
): SourceFile[] {
  const objects = (JSON.parse(contentOf(manifest).toString()) as Manifest).flatMap((section) => section.objects)
  // A later differential backup may have overwritten the files that describe Cassandra's snapshot.
  const immutable = objects.filter(({ path }) => !["manifest.json", "schema.cql"].includes(basename(path)))
  return immutable.map(({ path, size }) => {
    // The path starts with the prefix under which the backup was taken, and the backup may have moved since.
    const file = required(path.slice(Math.max(0, path.indexOf(`${node}/data/`), path.indexOf(`${node}/${name}/data/`))))
    if (file.bytes !== size)
      throw new FileError(file.path, `the file has ${file.bytes} bytes, but the backup lists ${size}`)
    return file
  })
}
