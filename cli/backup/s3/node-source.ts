// Reads a snapshot through the nodes' admin ports.
import { type Parameters, UnreachableError, askNode } from "../../../node/admin/admin-client.ts"
import type { ReachableNodes } from "../../client/reachable-nodes.ts"
import type { BackupFile } from "./format.ts"
import type { ChunkSource } from "./upload.ts"

const READ_TIMEOUT_MS = 60_000
const ATTEMPTS = 3

export function nodeSource({ targets, hostIds }: ReachableNodes, tag: string): ChunkSource {
  const ask = async ({ hostId, info, sstable }: BackupFile, range: object): Promise<Record<string, unknown>> => {
    const target = targets[hostIds.indexOf(hostId)]
    if (target === undefined) throw new Error(`Node ${hostId} is down or has left the cluster`)
    const values = { tag, table: info.table.id, number: sstable.number, ...range }
    const parameters: Parameters = Object.entries(values).map(([name, value]) => [name, String(value)])
    for (let attempt = 1; ; attempt++) {
      try {
        return await askNode(target, "backupread", parameters, undefined, AbortSignal.timeout(READ_TIMEOUT_MS))
      } catch (error) {
        // A node may close an idle connection just as it is reused.
        if (!(error instanceof UnreachableError) || attempt === ATTEMPTS) throw error
      }
    }
  }
  return {
    sha256: async (file, { at, bytes }) => {
      const { sha256 } = await ask(file, { at, digest: bytes })
      return sha256 as string
    },
    read: async (file, { at, bytes }) => {
      const chunk = Buffer.allocUnsafe(bytes)
      for (let filled = 0; filled < bytes;) {
        const count = chunk.write((await ask(file, { at: at + filled }))["base64"] as string, filled, "base64")
        if (count === 0) throw new Error(`SSTable ${file.sstable.number} of node ${file.hostId} is truncated`)
        filled += count
      }
      return chunk
    },
  }
}
