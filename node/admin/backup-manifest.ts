// A backup is a directory:
//
//   backup.json                  BackupManifest; written last, so that a directory without it is no backup
//   HOST-ID/TABLE-ID/N.sst       the SSTables of each node, without those of views and indexes
//
// Format 1 has the files of every node. Format 2 adds `gaps` and `ownedRanges`, and is written only when nodes are
// missing, so that a release that would restore it without a warning refuses it. Format 3 has the same fields, and is
// written only when a view has rules that older releases would not follow.
//
// Drawbacks: it holds every replica's copy, and nothing is shared between two backups.
import { existsSync, readFileSync } from "node:fs"
import { viewWithNewRules } from "../../coordinator/cluster/required-release.ts"
import type { RolesDescriptor } from "../../data/roles.ts"
import type { SchemaDescriptor } from "../../data/schema.ts"
import { fileNameFault } from "../../storage/directory/file-name.ts"
import type { SnapshotInfo } from "../../storage/directory/snapshots.ts"
import type { BackupGaps } from "./backup-gaps.ts"
import type { BackupRange, BackupRing } from "./backup-ring.ts"

export const BACKUP_FORMAT = 1
export const PARTIAL_BACKUP_FORMAT = 2
export const VIEW_RULES_BACKUP_FORMAT = 3

export interface BackupManifest {
  readonly format: number
  readonly takenAt: string
  readonly schema: SchemaDescriptor
  readonly roles: RolesDescriptor
  readonly nodes: readonly NodeFiles[]
  /** Absent: the backup is complete. */
  readonly gaps?: BackupGaps
}

export interface NodeFiles {
  readonly hostId: string
  readonly tables: readonly SnapshotInfo[]
  /** If ranges were moving. The node's rows outside them are not restored: they had stopped receiving deletions. */
  readonly ownedRanges?: readonly (BackupRange & { readonly keyspace: string })[]
}

/** What a node says of its part. */
export type NodeBackup = Pick<BackupManifest, "schema" | "roles"> &
  NodeFiles & {
    readonly members: readonly string[]
    /** If the backup is partial, and the node's release knows of that. */
    readonly ring?: BackupRing
  }

/** The lowest format that keeps releases which would misread the backup from restoring it. */
export function formatOf(schema: SchemaDescriptor, isPartial: boolean): number {
  if (viewWithNewRules(schema) !== null) return VIEW_RULES_BACKUP_FORMAT
  return isPartial ? PARTIAL_BACKUP_FORMAT : BACKUP_FORMAT
}

export function manifestPath(directory: string): string {
  return `${directory}/backup.json`
}

/** Each node's part of each table, with the folder of its files. Throws when a file would lie elsewhere. */
export function partsOf(
  directory: string,
  nodes: BackupManifest["nodes"],
): { readonly folder: string; readonly info: SnapshotInfo }[] {
  return nodes.flatMap(({ hostId, tables }) =>
    tables.map((info) => {
      for (const name of [hostId, String(info.table.id), ...info.sstables.map(({ number }) => String(number))]) {
        const fault = fileNameFault(name)
        if (fault !== null) throw new Error(`Invalid file name '${name}' in the backup ${directory}: ${fault}`)
      }
      return { folder: `${directory}/${hostId}/${info.table.id}`, info }
    }),
  )
}

export function readManifest(directory: string): BackupManifest {
  const path = manifestPath(directory)
  if (!existsSync(path)) throw new Error(`${directory} is no complete backup: it has no backup.json`)
  const manifest = JSON.parse(readFileSync(path, "utf8")) as BackupManifest
  if (![BACKUP_FORMAT, PARTIAL_BACKUP_FORMAT, VIEW_RULES_BACKUP_FORMAT].includes(manifest.format)) {
    throw new Error(`${path} has format ${manifest.format}; this release reads up to ${VIEW_RULES_BACKUP_FORMAT}`)
  }
  return manifest
}
