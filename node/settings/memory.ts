// Computes how much memory a node may use: the machine's memory or the container's limit, divided by the number of
// nodes that share it.
import { totalmem } from "node:os"

/** The name of the environment variable that holds the number of nodes sharing the memory. */
export const NODE_COUNT_VARIABLE = "BELVEDERE_MEMORY_SHARES"

export function availableMemory(): number {
  // The limit is 0 if there is none or it is unknown. Old kernels report a huge number instead.
  const limit = process.constrainedMemory()
  return (
    (limit > 0 ? Math.min(limit, totalmem()) : totalmem()) / Math.max(1, Number(process.env[NODE_COUNT_VARIABLE]) || 1)
  )
}
