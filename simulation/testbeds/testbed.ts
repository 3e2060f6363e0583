// A cluster as a scenario sees it, whatever it is made of: simulated nodes, processes or containers.
import type { ClusterFaults } from "../../node/faults/cluster-faults.ts"
import type { Parameters } from "../../node/admin/admin-client.ts"
import type { SocketClient } from "../client/socket-client.ts"

export const NODE_VERBS = [
  "start",
  "stop",
  "kill",
  "power-loss",
  "pause",
  "resume",
  "replace",
  "remove",
  "disconnect",
  "blackhole",
] as const
export type NodeVerb = (typeof NODE_VERBS)[number]

export interface Time {
  /** Never goes back. */
  nowMs(): number
  /** Returns what cancels it. */
  after(delayMs: number, fn: () => void): () => void
}

export interface Testbed {
  readonly time: Time
  /** Of all members, running or not. */
  readonly names: readonly string[]
  readonly faults: ClusterFaults
  /** Resolves when all nodes serve clients. */
  begin(): Promise<void>
  /** Also when it is paused. */
  isRunning(name: string): boolean
  /** Rejects when nobody listens. */
  connect(name: string): Promise<SocketClient>
  /** Resolves when it is done. What is so already is left as it is. */
  command(verb: NodeVerb, name: string): Promise<void>
  /** One more node joins. Resolves when it has its data. */
  add(): Promise<void>
  /** What nodetool asks: node/admin/operations.ts. */
  operate(name: string, verb: string, parameters: Parameters): Promise<Readonly<Record<string, unknown>>>
  /** Ends all faults and pauses. Time that has passed stays so. */
  heal(): Promise<void>
  /** Where links and disks misbehave by themselves: whether they do from now on. */
  setRough?(isRough: boolean): void
}

export const REAL_TIME: Time = {
  nowMs: () => performance.now(),
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs)
    return () => clearTimeout(timer)
  },
}

/** Longer than any timeout, replay and reconnection of the nodes together. */
export const PATIENCE_MS = 90_000
/**
 * Enough for hints, batches and views to catch up. Much more, and the scrub would mend a wrong view before it is seen.
 */
const EVENTUALLY_MS = 60_000

export function sleep(time: Time, delayMs: number): Promise<void> {
  return new Promise((resolve) => void time.after(delayMs, resolve))
}

/** Tries at growing intervals until `attempt` does not throw. After a minute it throws what the last attempt threw. */
export async function eventually<T>(time: Time, attempt: () => Promise<T>): Promise<T> {
  const begunMs = time.nowMs()
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      const passedMs = time.nowMs() - begunMs
      if (passedMs >= EVENTUALLY_MS) throw error
      await sleep(time, 20 + Math.min(passedMs / 4, EVENTUALLY_MS - passedMs))
    }
  }
}

/** Ends every fault but `clock advance`. */
export async function endFaults(faults: ClusterFaults): Promise<void> {
  const numbers = faults.list.filter(({ fault }) => fault.kind !== "advance").map(({ number }) => number)
  if (numbers.length > 0) await faults.heal(numbers)
}

/** Resolves when the others own what the node at "address:port" had. One that does not run is removed by another. */
export async function leaveRing(bed: Testbed, name: string, place: string): Promise<void> {
  const other = bed.names.find((each) => each !== name && bed.isRunning(each))
  if (other === undefined) throw new Error(`nobody is there to take the data of ${name}`)
  if (bed.isRunning(name)) await bed.operate(name, "decommission", [])
  // It is refused while the node is still taken for alive.
  else await eventually(bed.time, () => bed.operate(other, "removenode", [["host", place]]))
  await eventually(bed.time, async () => {
    const { members } = (await bed.operate(other, "status", [])) as { members: { address: string; port: number }[] }
    if (members.some(({ address, port }) => `${address}:${port}` === place))
      throw new Error(`${name} is still a member`)
  })
}

/** Throws when there is none of that name. */
export function named<T extends { readonly name: string }>(nodes: readonly T[], name: string): T {
  const found = nodes.find((node) => node.name === name)
  if (found === undefined)
    throw new Error(`there is no ${name}; the nodes are ${nodes.map((node) => node.name).join(", ")}`)
  return found
}
