// A state file: a small file that is replaced atomically, such as the metadata state or the node's identity.
// Big-endian.
//
//   offset  field
//   0       4 bytes  magic      "BVST"
//   4       u16      version    1
//   6       u16      reserved   0
//   8       u32      length     of the content
//   12      u32      crc        CRC-32 of the content
//   16      content             JSON, UTF-8
//
// It is written under a temporary name, synced and renamed over the old file, and then the directory is synced. A crash
// leaves the old or the new content, never a mixture. Version 1 is the only version.
// Drawback: every change rewrites the whole content, which is acceptable at the size of a schema.
import { Buffer, crc32 } from "../../runtime/pure.ts"
import { CorruptionError } from "../../data/bytes.ts"
import { type Disk, DiskError, readWhole, syncDirectory, syncFile } from "../../runtime/disk.ts"

const MAGIC = 0x42565354
const VERSION = 1
const HEADER_SIZE = 16

/** A Buffer is taken as content that is already serialized. */
export function encodeStateFile(value: unknown): Buffer {
  const content = Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value))
  const file = Buffer.alloc(HEADER_SIZE + content.length)
  file.writeUInt32BE(MAGIC, 0)
  file.writeUInt16BE(VERSION, 4)
  file.writeUInt32BE(content.length, 8)
  file.writeUInt32BE(crc32(content), 12)
  content.copy(file, HEADER_SIZE)
  return file
}

/** Throws CorruptionError, also for a version that is newer than this program. */
export function decodeStateFile(file: Buffer): unknown {
  if (file.length < HEADER_SIZE || file.readUInt32BE(0) !== MAGIC)
    throw new CorruptionError("expected the header of a state file", 0)
  if (file.readUInt16BE(4) !== VERSION)
    throw new CorruptionError(`expected state file version ${VERSION}, found ${file.readUInt16BE(4)}`, 4)
  const content = file.subarray(HEADER_SIZE, HEADER_SIZE + file.readUInt32BE(8))
  if (content.length !== file.readUInt32BE(8) || file.length !== HEADER_SIZE + content.length)
    throw new CorruptionError("the state file is truncated or too long", 8)
  if (crc32(content) !== file.readUInt32BE(12))
    throw new CorruptionError("the state file's content does not match its CRC", 12)
  return JSON.parse(content.toString("utf8"))
}

/** Returns the parsed content, or null if the file does not exist. */
export function readStateFile(disk: Disk, path: string): unknown {
  if (!disk.exists(path)) return null
  try {
    return decodeStateFile(readWhole(disk, path))
  } catch (error) {
    if (error instanceof CorruptionError) throw new Error(`${path}: ${error.message}`, { cause: error })
    throw error
  }
}

/** Checks the file's magic number. Returns false for a directory or an unreadable file. */
export function isStateFile(disk: Disk, path: string): boolean {
  const head = Buffer.alloc(4)
  try {
    const file = disk.readFile(path)
    try {
      file.readNow(head, 0)
    } finally {
      file.close()
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
  return head.readUInt32BE(0) === MAGIC
}

/** Resolves once the new content is durable. REQUIRES: one write of the same file at a time. */
export async function writeStateFile(disk: Disk, directory: string, name: string, value: unknown): Promise<void> {
  const temporary = `${directory}/${name}.tmp`
  if (disk.exists(temporary)) disk.remove(temporary)
  const file = disk.appendFile(temporary)
  try {
    file.write(encodeStateFile(value))
    await syncFile(file)
  } finally {
    file.close()
  }
  disk.rename(temporary, `${directory}/${name}`)
  await syncDirectory(disk, directory)
}

/** Returns a reader and writer for one state file, for components that have no access to the Disk. */
export function stateFile(
  disk: Disk,
  directory: string,
  name: string,
): { read(): unknown; write(value: unknown): Promise<void>; remove(): void } {
  return {
    read: () => readStateFile(disk, `${directory}/${name}`),
    write: (value) => writeStateFile(disk, directory, name, value),
    remove() {
      for (const path of [`${directory}/${name}`, `${directory}/${name}.tmp`]) if (disk.exists(path)) disk.remove(path)
    },
  }
}

/** Creates the directory and syncs all its ancestors, so that the whole path survives a power loss. */
export async function makeDurableDirectory(disk: Disk, path: string): Promise<void> {
  disk.makeDirectory(path)
  for (let end = path.lastIndexOf("/"); end > 0; end = path.lastIndexOf("/", end - 1)) {
    const parent = path.slice(0, end)
    await syncDirectory(disk, parent)
  }
  const top = path.startsWith("/") ? "/" : "."
  await syncDirectory(disk, top)
}
