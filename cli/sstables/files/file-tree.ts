// The files under a directory or an S3 prefix. No file stays open, so a table may have any number of them.
import { closeSync, openSync, readSync, readdirSync, realpathSync, statSync } from "node:fs"
import { join, resolve } from "node:path"
import { withBlockingReads } from "../../backup/s3/blocking-reads.ts"
import { type S3Options, parseLocation } from "../../backup/s3/location.ts"
import { openStore } from "../../backup/s3/s3-store.ts"

/** The most that one call of `read` may ask for. */
export const MAX_READ_BYTES = 4 << 20

export interface SourceFile {
  /** The absolute path, or the s3:// URL. */
  readonly path: string
  readonly bytes: number
  /** Returns a new buffer with exactly these bytes, or throws. */
  read(at: number, bytes: number): Buffer
}

export interface FileTree {
  /** Has no final slash. */
  readonly root: string
  readonly files: readonly SourceFile[]
  /** The paths of all directories, including empty ones. S3 has none. */
  readonly folders: readonly string[]
}

/** A file is damaged, incomplete or unknown. */
export class FileError extends Error {
  constructor(path: string, problem: string) {
    super(`${path}: ${problem}`)
  }
}

/** Runs `read`, and names the file in any error that does not name one. */
export function naming<T>({ path }: Pick<SourceFile, "path">, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw error instanceof FileError ? error : new FileError(path, (error as Error).message)
  }
}

/** The number of leading folders that two paths have in common. */
export function commonDepth(a: string, b: string): number {
  const [first, second] = [a.split("/"), b.split("/")]
  let depth = 0
  while (depth < first.length && first[depth] === second[depth]) depth++
  return depth
}

export function* blocksOf(file: SourceFile, blockBytes: number): Generator<Buffer> {
  for (let at = 0; at < file.bytes; at += blockBytes)
    yield naming(file, () => file.read(at, Math.min(blockBytes, file.bytes - at)))
}

export function contentOf(file: SourceFile): Buffer {
  return Buffer.concat([...blocksOf(file, MAX_READ_BYTES)])
}

export async function withFileTree<T>(place: string, s3: S3Options, use: (tree: FileTree) => Promise<T>): Promise<T> {
  if (!/^s3:/i.test(place)) {
    if ((s3.endpoint ?? s3.region) !== undefined) throw new Error("--endpoint and --region need an s3:// location")
    return use(directoryTree(place))
  }
  const location = parseLocation(place, s3, process.env)
  const store = await openStore(location)
  const objects = await Array.fromAsync(store.list(""))
  return withBlockingReads(location, (read) => {
    const files = objects.map(({ key, bytes }): SourceFile => ({
      path: store.url + key,
      bytes,
      read: (at, count) => Buffer.from(read(key, { at, bytes: count })),
    }))
    return use({ root: store.url.slice(0, -1), files, folders: [] })
  })
}

/** Follows symbolic links, and visits each directory once. */
export function directoryTree(directory: string): FileTree {
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new Error(`'${directory}' is not a directory`)
  const files: SourceFile[] = []
  const visited = new Map<string, string>()
  const visit = (path: string): void => {
    const stats = statSync(path)
    if (stats.isFile()) files.push({ path, bytes: stats.size, read: (at, bytes) => readRange(path, at, bytes) })
    if (!stats.isDirectory() || visited.has(realpathSync(path))) return
    visited.set(realpathSync(path), path)
    for (const name of readdirSync(path).sort()) if (name !== "lost+found") visit(join(path, name))
  }
  visit(resolve(directory))
  return { root: resolve(directory), files, folders: [...visited.values()] }
}

function readRange(path: string, at: number, bytes: number): Buffer {
  const descriptor = openSync(path, "r")
  try {
    const buffer = Buffer.allocUnsafe(bytes)
    for (let done = 0; done < bytes;) {
      const count = readSync(descriptor, buffer, done, bytes - done, at + done)
      if (count === 0) throw new Error("the file shrank while it was read")
      done += count
    }
    return buffer
  } finally {
    closeSync(descriptor)
  }
}
