// Applies the disk reserve (disk-reserve.ts) to everything that a node allocates through its disk and its worker jobs.
import type { AppendFile, Disk, WriteFile } from "../../runtime/disk.ts"
import type { MonitoredJobs } from "../../runtime/jobs.ts"
import type { DiskReserve, Writer } from "./disk-reserve.ts"

import type {} from "../../storage/jobs/flush.ts"

/** Matches the small files at the top of the node's and the store's directories, and those that describe other files. */
const METADATA_PATH = /^\/((data\/)?[^/]+|(checksums|(data\/)?(snapshots|tables\/segments))\/.*)$/
const CHANGE_LOG_PATH = /\/cdc_raw\/[^/]+$/

export function reservedJobs(jobs: MonitoredJobs, reserve: DiskReserve): MonitoredJobs {
  return {
    stats: () => jobs.stats(),
    run: (kind, spec, signal) =>
      reserve.attemptJob(kind === "flush" ? "flush" : "data", () => jobs.run(kind, spec, signal)),
    stop: () => jobs.stop(),
  }
}

/** `directory` is the node's data directory. */
export function reservedDisk(disk: Disk, reserve: DiskReserve, directory: string): Disk {
  return {
    appendFile(path, options) {
      const writer = METADATA_PATH.test(path.slice(directory.length)) ? "metadata" : "data"
      const file = reserve.attempt(writer, () => disk.appendFile(path, options))
      return reservedFile(file, path, reserve, writer)
    },
    writeFile(path) {
      if (METADATA_PATH.test(path.slice(directory.length)))
        return reserve.attempt("metadata", () => disk.writeFile(path))
      const file = reserve.attempt("data", () => disk.writeFile(path))
      return reservedSegment(file, path, reserve)
    },
    makeDirectory: (path) => reserve.attempt("metadata", () => disk.makeDirectory(path)),
    rename: (from, to) => reserve.attempt("metadata", () => disk.rename(from, to)),
    link: (from, to) => reserve.attempt("metadata", () => disk.link(from, to)),
    lock: (path) => reserve.attempt("metadata", () => disk.lock(path)),
    readFile: (path) => disk.readFile(path),
    exists: (path) => disk.exists(path),
    freeBytes: (path) => disk.freeBytes(path),
    resizeFiller: (path, byBytes) => disk.resizeFiller(path, byBytes),
    list: (path) => disk.list(path),
    remove: (path) => disk.remove(path),
    removeTree: (path) => disk.removeTree(path),
    syncDirectory: (path, done) => disk.syncDirectory(path, done),
  }
}

function reservedFile(file: AppendFile, path: string, reserve: DiskReserve, writer: Writer): AppendFile {
  const isChangeLog = CHANGE_LOG_PATH.test(path)
  return {
    get size() {
      return file.size
    },
    write(bytes) {
      if (isChangeLog) reserve.admitAccepted(path, bytes.length)
      else if (writer === "data") reserve.admit(path, bytes.length)
      const start = file.size
      // A failed attempt may have appended a part.
      reserve.attempt(writer, () => file.write(bytes.subarray(file.size - start)))
    },
    sync: (done) => file.sync(done),
    close: () => file.close(),
  }
}

function reservedSegment(file: WriteFile, path: string, reserve: DiskReserve): WriteFile {
  return {
    get size() {
      return file.size
    },
    write(bytes, at) {
      const end = at + bytes.length
      // A recycled segment takes no new space, but its records fill the memtables, so it is admitted with its header.
      if (at > 0 && end <= file.size) return file.write(bytes, at)
      reserve.admitLog(path, Math.max(end - file.size, 0), Math.max(end, file.size) - at)
      reserve.attempt("data", () => file.write(bytes, at))
    },
    sync: (done) => file.sync(done),
    close: () => file.close(),
  }
}
