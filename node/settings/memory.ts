// How much memory a node may take: the machine's, or what its container is given of it.
import { totalmem } from "node:os"

/** The environment variable that tells a node among how many the memory is shared. */
export const MEMORY_SHARES = "BELVEDERE_MEMORY_SHARES"

export function availableMemory(): number {
  // 0: there is no limit, or nobody can tell. Old kernels say a huge number instead.
  const limit = process.constrainedMemory()
  return (limit > 0 ? Math.min(limit, totalmem()) : totalmem()) / Math.max(1, Number(process.env[MEMORY_SHARES]) || 1)
}
