import type { BackupManifest } from "../../node/admin/backup-manifest.ts"

type Backup = Pick<BackupManifest, "schema" | "roles"> & Partial<Pick<BackupManifest, "takenAt" | "nodes">>

/** Returns the body of `restoretables` and `restorerest`, for a backup whose rows need no space. */
export function restoreBody({ schema, roles, takenAt = "2025-01-01T00:00:00.000Z", nodes = [] }: Backup): Buffer {
  const hostIds = nodes.map(({ hostId }) => ({ hostId }))
  return Buffer.from(JSON.stringify({ schema, roles, takenAt, nodes: hostIds, bytes: [] }))
}
