// Reads one replica's store directly, for the checks of the operator workload (run-operator.ts).
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { type ResponsePartition, readResponse } from "../../coordinator/reads/response-reader.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Fleet, Machine } from "./fleet.ts"

/** A table on one node. */
export interface Contents {
  /** By their key, which is an int. */
  readonly partitions: ReadonlyMap<number, ResponsePartition>
  /** The ranges that were incomplete at the start or the end of the read. */
  readonly marked: readonly TokenRange[]
}

/** Resolves with null if the machine has no open store, its process ends first, or the read meets a damaged file. */
export async function readContents(fleet: Fleet, machine: Machine, command: ReadCommand): Promise<Contents | null> {
  const { store } = machine
  if (store === null) return null
  const markedNow = (): readonly TokenRange[] => store.damage.rangesOf(command.table.id)
  const [writer, markedBefore] = [new ResponseWriter(), markedNow()]
  try {
    const reading = Promise.resolve(store.read({ ...command, ignoresMarks: true }, writer)).then(() => true)
    if ((await fleet.whileRunning(machine, reading)) === null) return null
  } catch (error) {
    // A node that does not know the table has none of its rows.
    if ((error as Error).name === "UnknownTableError") return { partitions: new Map(), marked: [] }
    if (kindOfError(error) !== "expected") throw error
    return null
  }
  const partitions = new Map(readResponse(writer.out.take()).map((one) => [one.key.readInt32BE(), one]))
  return { partitions, marked: [...markedBefore, ...markedNow()] }
}
