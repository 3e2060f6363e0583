// Injects the faults of a schedule while the command runs.
//
// The schedule starts at the command's first request to a table, so that the time a build tool needs to start does not
// shift the faults. A step ends only when its stopped nodes serve again, so outages of different steps never overlap.
// Only the first step's steered faults and view lag are injected earlier, because the very first request may be the write
// that they are meant for.
import { setTimeout as sleep } from "node:timers/promises"
import { splitArgs } from "../../../node/faults/fault-parser.ts"
import { nodesNamed } from "../../../node/faults/node-names.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { InjectedFault } from "../report/report.ts"
import { VIEW_LAG } from "../schedule/profiles.ts"
import { type Step, processFault } from "../schedule/schedule.ts"
import { recordedBytes } from "./temporary-cluster.ts"

const POLL_MS = 10
/** On a busy machine, a node may not confirm an update of its faults in time. */
const MAX_ATTEMPTS = 3

export interface Played {
  /** The steps that were started. */
  readonly steps: Step[]
  readonly faults: InjectedFault[]
  /** Why the schedule was abandoned, if it was. */
  readonly problems: string[]
}

type Heal = () => Promise<unknown>

/** Injects the faults that must be in place before the command starts. Pass the result to `playSchedule`. */
export async function injectEarly(cluster: LocalCluster, [first]: Iterable<Step>): Promise<Map<string, Heal | null>> {
  const early = new Map<string, Heal | null>()
  for (const fault of new Set(first?.waitMs === 0 ? first.faults : []))
    if (splitArgs(fault).some((word) => word === "--suspect" || word === VIEW_LAG))
      early.set(fault, await retried(() => inject(cluster, fault)))
  return early
}

/** Resolves when the steps have run out or `signal` is aborted, after healing the current step. Never rejects. */
export async function playSchedule(
  cluster: LocalCluster,
  steps: Iterable<Step>,
  early: Map<string, Heal | null>,
  signal: AbortSignal,
): Promise<Played> {
  const played: Played = { steps: [], faults: [], problems: [] }
  const wait = (ms: number): Promise<unknown> => sleep(ms, null, { signal }).catch(() => undefined)
  const play = async (fault: string, durationMs: number): Promise<void> => {
    const startMs = Date.now()
    try {
      const heal = early.get(fault) ?? (await retried(() => inject(cluster, fault)))
      early.delete(fault)
      if (heal === null) return
      await wait(durationMs)
      await retried(heal).finally(() => played.faults.push({ fault, startMs, endMs: Date.now() }))
    } catch (error) {
      played.problems.push(`the schedule stopped at "${fault}": ${(error as Error).message}`)
    }
  }
  const before = recordedBytes(cluster)
  while (!signal.aborted && recordedBytes(cluster) === before) await wait(POLL_MS)
  for (const step of steps) {
    await wait(step.waitMs)
    // A brief command may have met the early faults and ended already. Its replay needs this step.
    const hasBegun = early.size > 0 && recordedBytes(cluster) !== before
    if ((signal.aborted && !hasBegun) || played.problems.length > 0) break
    played.steps.push(step)
    const faults = signal.aborted ? [...early.keys()] : step.faults
    await Promise.all([wait(step.durationMs), ...faults.map((fault) => play(fault, step.durationMs))])
  }
  played.faults.sort((a, b) => a.startMs - b.startMs)
  return played
}

/** Resolves with a function that heals the fault, or with null if the command has already taken the nodes down. */
async function inject(cluster: LocalCluster, fault: string): Promise<Heal | null> {
  const target = processFault(fault)
  if (target === null) {
    const { number } = await cluster.faults.add(splitArgs(fault))
    return () => cluster.faults.heal([number])
  }
  // An update of faults that is on its way to a paused node would hold up all later updates.
  await cluster.faults.sendToAll()
  const nodes = nodesNamed(cluster.nodes, target.node).filter(({ state, isPaused }) => state === "running" && !isPaused)
  if (nodes.length === 0) return null
  await Promise.all(nodes.map(async (node) => node[target.verb]()))
  return () =>
    Promise.all(
      nodes.map(async (node) => {
        node.resume()
        if (target.verb !== "pause" && node.state !== "running") await node.start()
        await cluster.faults.sendTo(node)
      }),
    )
}

function retried<T>(action: () => Promise<T>, attempts = MAX_ATTEMPTS): Promise<T> {
  return attempts === 1 ? action() : action().catch(() => retried(action, attempts - 1))
}
