// Runs rounds of load and faults on a cluster of real processes. In each round:
//
// 1. The clients of every workload run their steps continuously, against any node.
// 2. Meanwhile, faults are injected and undone (faults.ts).
// 3. The clients continue for a while without faults, and then stop.
// 4. Every workload is checked for correctness and convergence (simulation/scenario/convergence.ts).
import { setTimeout as sleep } from "node:timers/promises"
import type { Random } from "../../runtime/random.ts"
import type { TestCluster } from "../processes/cluster.ts"
import { type FaultKind, injectFault } from "./faults.ts"
import { RoamingSession } from "../../simulation/scenario/session.ts"
import { checkConvergence } from "../../simulation/scenario/convergence.ts"
import { ProcessTestbed } from "../../simulation/testbeds/process-testbed.ts"
import type { Workload } from "../../simulation/workloads/workload.ts"

const MAX_STEP_PAUSE_MS = 8
/**
 * The liveness check: after the last fault, every workload must complete this many steps with a known outcome within
 * PROGRESS_TIMEOUT_MS.
 */
const STEPS_AFTER_FAULTS = 20
const PROGRESS_TIMEOUT_MS = 30_000

export class FaultRounds {
  readonly #cluster: TestCluster
  readonly #bed: ProcessTestbed
  readonly #workloads: readonly Workload[]
  readonly #random: Random
  readonly #session: RoamingSession
  readonly #nodeSessions: ReadonlyMap<string, RoamingSession>

  constructor(cluster: TestCluster, workloads: readonly Workload[], random: Random) {
    this.#cluster = cluster
    this.#bed = new ProcessTestbed(cluster.local)
    this.#workloads = workloads
    this.#random = random
    this.#session = new RoamingSession(this.#bed, random.child("judge"))
    this.#nodeSessions = new Map(
      this.#bed.names.map((node) => [node, new RoamingSession(this.#bed, random.child("judge"), { node })]),
    )
  }

  async begin(replicationFactor: number): Promise<void> {
    const statements = [
      `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replicationFactor}}`,
      ...this.#workloads.flatMap(({ schema }) => schema),
    ]
    for (const text of statements) await this.#session.ask(text)
  }

  /**
   * Runs one round, in which each fault lasts up to `maxMs`. Resolves with a one-line summary, and rejects if a check
   * fails.
   */
  async run(faults: readonly FaultKind[], maxMs: number): Promise<string> {
    for (const workload of this.#workloads) await workload.renew?.(this.#session)
    const before = this.#workloads.map(({ steps, unknown }) => ({ steps, unknown }))
    const happened = await this.#load(faults, maxMs)
    const quietMs = performance.now()
    // Drop the checking sessions' connections from the last round, because their nodes may have been killed since.
    this.end()
    await this.#untilAllUp()
    await this.#checkNoUnexpectedErrors()
    for (const workload of this.#workloads) await checkConvergence(this.#bed.time, workload, this.#nodeSessions)
    const counts = this.#workloads.map(
      ({ name, steps, unknown }, index) =>
        `${steps - before[index]!.steps} ${name} (${unknown - before[index]!.unknown} unknown)`,
    )
    return `${happened.join(", ")}; ${counts.join(", ")}; correct and converged after ${((performance.now() - quietMs) / 1000).toFixed(1)} s`
  }

  end(): void {
    for (const session of [this.#session, ...this.#nodeSessions.values()]) session.disconnect()
  }

  /** Runs the workloads and the faults concurrently, and returns the descriptions of the faults. */
  async #load(faults: readonly FaultKind[], maxMs: number): Promise<string[]> {
    let isOver = false
    const clients = this.#workloads.flatMap((workload) =>
      Array.from({ length: workload.clients }, async (_, client) => {
        const random = this.#random.child(`${workload.name} ${client} ${workload.steps}`)
        const session = new RoamingSession(this.#bed, random)
        try {
          while (!isOver) {
            await workload.step(client, session, random)
            await sleep(random.below(MAX_STEP_PAUSE_MS))
          }
        } finally {
          // A client that fails ends the round for all clients.
          isOver = true
          session.end()
        }
      }),
    )
    const all = Promise.all(clients)
    all.catch(() => undefined)
    const happened: string[] = []
    try {
      for (const kind of faults) {
        if (isOver) break
        await sleep(200 + this.#random.below(300))
        happened.push(await injectFault(kind, this.#cluster, this.#random, maxMs))
      }
      await this.#untilProgress(() => isOver)
    } finally {
      isOver = true
    }
    await all.catch((error: unknown) => {
      throw new Error(`${happened.join(", ")}: ${(error as Error).message}`, { cause: error })
    })
    return happened
  }

  /** Waits until every workload is making progress again after the last fault, and throws if one is not. */
  async #untilProgress(isOver: () => boolean): Promise<void> {
    const known = this.#workloads.map(({ steps, unknown }) => steps - unknown)
    const deadlineMs = performance.now() + PROGRESS_TIMEOUT_MS
    for (;;) {
      const waiting = this.#workloads.filter(
        ({ steps, unknown }, index) => steps - unknown < known[index]! + STEPS_AFTER_FAULTS,
      )
      if (waiting.length === 0 || isOver()) return
      if (performance.now() > deadlineMs)
        throw new Error(
          `${PROGRESS_TIMEOUT_MS / 1000} s after the last fault, these workloads are still making no progress: ${waiting.map(({ name }) => name).join(", ")}`,
        )
      await sleep(20)
    }
  }

  async #untilAllUp(): Promise<void> {
    const nodes = this.#cluster.local.nodes.map(({ node }) => node)
    for (const observer of nodes)
      for (const node of nodes) if (node !== observer) await this.#cluster.seen(observer, node, true)
  }

  async #checkNoUnexpectedErrors(): Promise<void> {
    for (const { node } of this.#cluster.local.nodes) {
      const { unexpectedExceptions } = await this.#cluster.health(node)
      if (unexpectedExceptions !== 0)
        throw new Error(`node${node} had ${String(unexpectedExceptions)} unexpected errors; see its log`)
    }
  }
}
