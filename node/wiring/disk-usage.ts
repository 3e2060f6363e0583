// The disk space that a node's tables use, and the space that is free.
import { storedTables } from "../../coordinator/cluster/schema-follower.ts"
import type { DiskSpace } from "../../coordinator/moves/stream-space.ts"
import type { LocalStore } from "../../data/local-store.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { Base } from "./base.ts"

/** Returns the node's load: the total size of all tables' files. It does no disk I/O. */
export function loadBytes(metadata: MetadataService, store: LocalStore): number {
  let bytes = 0
  for (const table of storedTables(metadata.current())) bytes += store.stats(table.id).diskBytes
  return bytes
}

/** Throws DiskError. */
export function diskSpaceOf({ ports, config }: Base, metadata: MetadataService, store: LocalStore): DiskSpace {
  const memtableBytes = storedTables(metadata.current()).reduce((sum, { id }) => sum + store.stats(id).memtableBytes, 0)
  return {
    sstableBytes: loadBytes(metadata, store),
    memtableBytes,
    freeBytes: ports.disk.freeBytes(`${config.dataDirectory}/data`),
  }
}
