// A cluster of real processes under load, one round after the other. In a round
//
// 1. clients of every workload do their steps, without a pause and on any node;
// 2. faults come and go meanwhile (faults.ts);
// 3. the clients go on for a while without faults, and end. What must never be seen is looked for at once, at QUORUM;
// 4. a read at ALL repairs what only a repair can: a write whose coordinator died has no hint;
// 5. soon every node must give the same answers at ONE, and every workload's judge must find nothing wrong or unfinished in them.
import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { TestCluster } from "../processes/cluster.ts"
import { type FaultKind, makeFault } from "./faults.ts"
import { RealSession } from "./session.ts"
import { type Rows, type Session, type Workload, differing } from "../../simulation/workloads/workload.ts"

/** Batches are replayed every ten seconds, and nodes that were away are called again within a few. */
const CONVERGED_TIMEOUT_MS = 60_000
const MAX_STEP_PAUSE_MS = 8
/** After the last fault every workload goes on: so many steps of known outcome, in this time. */
const STEPS_AFTERWARDS = 20
const GOES_ON_TIMEOUT_MS = 30_000
const TOLD = 10

export class FaultRounds {
  readonly #cluster: TestCluster
  readonly #workloads: readonly Workload[]
  readonly #random: Random
  readonly #session: RealSession
  readonly #nodeSessions: readonly RealSession[]
  /** What was waited for last in this round; null: nothing. */
  #late: string | null = null

  constructor(cluster: TestCluster, workloads: readonly Workload[], random: Random) {
    this.#cluster = cluster
    this.#workloads = workloads
    this.#random = random
    this.#session = new RealSession(cluster, random.child("judge"))
    this.#nodeSessions = cluster.local.nodes.map(({ node }) => new RealSession(cluster, random.child("judge"), node))
  }

  async begin(replicationFactor: number): Promise<void> {
    const statements = [
      `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replicationFactor}}`,
      ...this.#workloads.flatMap(({ schema }) => schema),
    ]
    for (const text of statements) await this.#session.ask(text)
  }

  /** Faults last up to `mostMs` each. Resolves with what happened, in a line. Throws when anything is wrong. */
  async run(faults: readonly FaultKind[], mostMs: number): Promise<string> {
    for (const workload of this.#workloads) await workload.renew?.(this.#session)
    const before = this.#workloads.map(({ steps, unknown }) => ({ steps, unknown }))
    const happened = await this.#load(faults, mostMs)
    const quietMs = performance.now()
    this.#late = null
    // Connections of the last round may have ended with their nodes.
    this.end()
    await this.#allSeen()
    await this.#noBugs()
    await this.#judgeAtOnce()
    await this.#readAll(this.#session, CONSISTENCY.all)
    await this.#converged()
    const counts = this.#workloads.map(({ name, steps, unknown }, index) => `${steps - before[index]!.steps} ${name} (${unknown - before[index]!.unknown} unknown)`)
    return `${happened.join(", ")}; ${counts.join(", ")}; right and the same everywhere after ${((performance.now() - quietMs) / 1000).toFixed(1)} s${this.#late === null ? "" : ` (last: ${this.#late})`}`
  }

  end(): void {
    for (const session of [this.#session, ...this.#nodeSessions]) session.end()
  }

  /** Steps and faults at the same time. */
  async #load(faults: readonly FaultKind[], mostMs: number): Promise<string[]> {
    let isOver = false
    const clients = this.#workloads.flatMap((workload) =>
      Array.from({ length: workload.clients }, async (_, client) => {
        const random = this.#random.child(`${workload.name} ${client} ${workload.steps}`)
        const session = new RealSession(this.#cluster, random)
        try {
          while (!isOver) {
            await workload.step(client, session, random)
            await sleep(random.below(MAX_STEP_PAUSE_MS))
          }
        } finally {
          // One that failed ends the round.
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
        happened.push(await makeFault(kind, this.#cluster, this.#random, mostMs))
      }
      await this.#goesOn(() => isOver)
    } finally {
      isOver = true
    }
    await all.catch((error: unknown) => {
      throw new Error(`${happened.join(", ")}: ${(error as Error).message}`, { cause: error })
    })
    return happened
  }

  /** Resolves when every workload has got answers again, all faults being over. */
  async #goesOn(isOver: () => boolean): Promise<void> {
    const known = this.#workloads.map(({ steps, unknown }) => steps - unknown)
    const deadlineMs = performance.now() + GOES_ON_TIMEOUT_MS
    for (;;) {
      const waiting = this.#workloads.filter(({ steps, unknown }, index) => steps - unknown < known[index]! + STEPS_AFTERWARDS)
      if (waiting.length === 0 || isOver()) return
      if (performance.now() > deadlineMs) throw new Error(`${GOES_ON_TIMEOUT_MS / 1000} s after the last fault these do not go on: ${waiting.map(({ name }) => name).join(", ")}`)
      await sleep(20)
    }
  }

  async #allSeen(): Promise<void> {
    const nodes = this.#cluster.local.nodes.map(({ node }) => node)
    for (const observer of nodes) for (const node of nodes) if (node !== observer) await this.#cluster.seen(observer, node, true)
  }

  async #noBugs(): Promise<void> {
    for (const { node } of this.#cluster.local.nodes) {
      const { unexpectedExceptions } = await this.#cluster.health(node)
      if (unexpectedExceptions !== 0) throw new Error(`node${node} met ${String(unexpectedExceptions)} errors that nobody expected: see its log`)
    }
  }

  async #judgeAtOnce(): Promise<void> {
    const answers = await this.#readAll(this.#session, CONSISTENCY.quorum)
    const wrong = this.#workloads.flatMap((workload, index) => workload.judge(answers[index]!).wrong.map((text) => `${workload.name}: ${text}`))
    if (wrong.length > 0) throw new Error(`wrong at QUORUM once all nodes were back:\n${listed(wrong)}`)
  }

  /** Resolves when every node, asked at ONE, gives the same answers and nothing is wrong or unfinished in them. */
  async #converged(): Promise<void> {
    const deadlineMs = performance.now() + CONVERGED_TIMEOUT_MS
    for (;;) {
      const problems: string[] = []
      let first: string[] | null = null
      for (const [index, session] of this.#nodeSessions.entries()) {
        const answers = await this.#readAll(session, CONSISTENCY.one)
        problems.push(...this.#problems(answers).map((text) => `node${index + 1}: ${text}`))
        const lines = answers.flatMap((reads, workload) => reads.flatMap((rows, read) => rows.map((row) => `${this.#workloads[workload]!.reads()[read]}: ${row.join(" | ")}`)))
        first ??= lines
        const here = new Set(lines)
        const there = new Set(first)
        for (const line of differing(there, here)) problems.push(`only node${here.has(line) ? index + 1 : 1}, not node${here.has(line) ? 1 : index + 1}: ${line}`)
      }
      if (problems.length === 0) return
      this.#late = problems[0]!
      if (performance.now() > deadlineMs) throw new Error(`not right at ONE ${CONVERGED_TIMEOUT_MS / 1000} s after the last fault:\n${listed(problems)}`)
      await sleep(200)
    }
  }

  #problems(answers: readonly (readonly Rows[])[]): string[] {
    return this.#workloads.flatMap((workload, index) => {
      const { wrong, unfinished } = workload.judge(answers[index]!)
      return [...wrong, ...unfinished].map((text) => `${workload.name}: ${text}`)
    })
  }

  /** By workload and read. */
  async #readAll(session: Session, consistency: Consistency): Promise<Rows[][]> {
    const answers: Rows[][] = []
    for (const workload of this.#workloads) {
      const reads: Rows[] = []
      for (const text of workload.reads()) reads.push(await this.#readUntilDone(session, text, consistency))
      answers.push(reads)
    }
    return answers
  }

  async #readUntilDone(session: Session, text: string, consistency: Consistency): Promise<Rows> {
    const deadlineMs = performance.now() + CONVERGED_TIMEOUT_MS
    for (;;) {
      const { kind, rows } = await session.ask(text, consistency)
      if (kind === "done") return rows
      this.#late = `no answer at consistency ${consistency} to ${text}`
      if (performance.now() > deadlineMs) throw new Error(`without any fault, this cannot be read at consistency ${consistency}: ${text}`)
      await sleep(100)
    }
  }
}

function listed(texts: readonly string[]): string {
  return texts.slice(0, TOLD).map((text) => `  ${text}\n`).join("") + (texts.length > TOLD ? `  and ${texts.length - TOLD} more` : "")
}
