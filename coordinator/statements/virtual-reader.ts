import type { ClientState } from "../../cql/request.ts"
import type { VirtualRead } from "../../cql/virtual-table.ts"
import type { ViewReader } from "./statement-runs.ts"

/** Reads virtual tables for a client, because the rows of system.peers_v2 depend on its driver. */
export function virtualReader(
  coordinator: Pick<ViewReader, "read">,
  { hostKey = "endpoint" }: ClientState,
): ViewReader {
  return {
    warnings: [],
    read: (command, ...rest) => {
      const read: VirtualRead = { ...command, hostKey }
      coordinator.read(read, ...rest)
    },
  }
}
