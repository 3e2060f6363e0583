// Randomized test of conditional updates (lightweight transactions). Clients on all nodes send conditional updates of
// every kind and serial reads to a few partitions, while messages are dropped, delayed and duplicated, and nodes are
// killed or lose power.
//
// Law 1: the results that clients receive are linearizable (linearizability.ts). "Applied", "not applied" and every
// error except "unknown" are definite outcomes; see the table at the top of coordinator/paxos/paxos-proposer.ts.
//
// With two data centres, every other seed keeps its clients in the first one and uses LOCAL_SERIAL.
import { expect } from "vitest"
import {
  CONSISTENCY,
  CasWriteUnknownError,
  RequestError,
  WriteFailureError,
  WriteTimeoutError,
} from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import { type Operation, whyNotLinearizable } from "../../simulation/checkers/linearizability.ts"
import { forSeeds } from "../simulated/seeds.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"

const KEYS = [1, 2, 3]
const RUN_MS = 8000
const CLIENT_TIMEOUT_MS = 8000

/** The model of a partition: its static column and its only row. */
interface State {
  readonly s: number | null
  /** Whether the row has a row marker from an INSERT, so that it exists even if all its columns are null. */
  readonly marked: boolean
  readonly v: number | null
  readonly l: readonly string[]
}

const NOTHING: State = { s: null, marked: false, v: null, l: [] }

interface Step {
  readonly text: string
  readonly holds: (state: State) => boolean
  readonly change: (state: State) => State
}

function exists({ marked, v, l }: State): boolean {
  return marked || v !== null || l.length > 0
}

function equals(column: string, value: number | null): string {
  return `${column} = ${value === null ? "null" : value}`
}

/**
 * Draws a random conditional update. `known` is the state that the client last read; `name` and `value` are unique to
 * this step.
 */
function stepOf(random: Random, key: number, known: State, name: string, value: number): Step {
  const where = `k = ${key} AND c = 1`
  switch (random.below(7)) {
    case 0:
      return {
        text: `INSERT INTO ks.t (k, c, v) VALUES (${key}, 1, ${value}) IF NOT EXISTS`,
        holds: (state) => !exists(state),
        change: (state) => ({ ...state, marked: true, v: value }),
      }
    case 1:
      return {
        text: `DELETE FROM ks.t WHERE ${where} IF EXISTS`,
        holds: exists,
        change: ({ s }) => ({ ...NOTHING, s }),
      }
    case 2:
      return {
        text: `BEGIN BATCH UPDATE ks.t SET s = ${value} WHERE k = ${key} IF ${equals("s", known.s)}; UPDATE ks.t SET l = l + ['${name}'] WHERE ${where}; APPLY BATCH`,
        holds: ({ s }) => s === known.s,
        change: (state) => ({ ...state, s: value, l: [...state.l, name] }),
      }
    case 3:
    case 4:
      return {
        text: `UPDATE ks.t SET v = ${value} WHERE ${where} IF ${equals("v", known.v)}`,
        holds: ({ v }) => v === known.v,
        change: (state) => ({ ...state, v: value }),
      }
    default:
      return {
        text: `UPDATE ks.t SET l = l + ['${name}'] WHERE ${where} IF EXISTS`,
        holds: exists,
        change: (state) => ({ ...state, l: [...state.l, name] }),
      }
  }
}

class Run {
  readonly cluster: SimulatedCluster
  readonly #environment: Environment
  readonly #random: Random
  readonly #isLocal: boolean
  readonly histories = new Map<number, Operation<State>[]>(KEYS.map((key) => [key, []]))
  readonly counts = { applied: 0, refused: 0, unknown: 0, failed: 0, reads: 0 }
  #endMs = 0
  #value = 0

  constructor(cluster: SimulatedCluster, environment: Environment, random: Random) {
    this.cluster = cluster
    this.#environment = environment
    this.#random = random
    this.#isLocal = environment.knobs.dataCenters === 2 && environment.seed % 2 === 0
  }

  async all(): Promise<void> {
    this.#endMs = this.#nowMs + RUN_MS
    const clients = [0, 1, 2, 3].map((client) => this.#client(`c${client}`, this.#random.child(`client ${client}`)))
    await this.cluster.wait(Promise.all([...clients, this.#nemesis(this.#random.child("nemesis"))]))
  }

  get #nowMs(): number {
    return this.cluster.simulation.clock.monotonicMs()
  }
  #aNode(random: Random): number {
    const { nodes } = this.#environment
    return nodes[random.below(nodes.length)] as number
  }

  /**
   * Picks a random coordinator. At LOCAL_SERIAL it is always in the first data centre, which has the odd node numbers.
   */
  #clientNode(random: Random): number {
    const node = this.#aNode(random)
    return this.#isLocal && node % 2 === 0 ? node - 1 : node
  }

  async #client(client: string, random: Random): Promise<void> {
    const { clock } = this.cluster.simulation
    const known = new Map<number, State>()
    for (let count = 0; this.#nowMs < this.#endMs; count++) {
      await clock.sleep(random.float() * 400)
      const node = this.#clientNode(random)
      const key = KEYS[random.below(KEYS.length)] as number
      if (!this.cluster.isRunning(node)) continue
      if (random.below(3) === 0) known.set(key, (await this.read(node, key)) ?? NOTHING)
      else
        await this.#update(
          node,
          key,
          stepOf(random, key, known.get(key) ?? NOTHING, `${client}-${count}`, ++this.#value),
        )
    }
  }

  #add(key: number, calledMs: number, respondedMs: number, text: string, apply: Operation<State>["apply"]): void {
    this.histories.get(key)?.push({ calledMs, respondedMs, text, apply })
  }

  async #update(node: number, key: number, { text, holds, change }: Step): Promise<void> {
    const calledMs = this.#nowMs
    const result = await this.#clientResult(
      this.cluster
        .client(node)
        .query(
          text,
          this.#isLocal
            ? { consistency: CONSISTENCY.localQuorum, serialConsistency: CONSISTENCY.localSerial }
            : { consistency: CONSISTENCY.quorum },
        ),
    )
    const outcome = typeof result === "string" ? result : result[0]?.[0]?.[0] === 1 ? "applied" : "refused"
    this.counts[outcome]++
    // An update that definitely failed had no effect, so it stays out of the history.
    if (outcome === "failed") return
    const apply =
      outcome === "refused"
        ? (state: State) => (holds(state) ? null : state)
        : (state: State) => (holds(state) ? change(state) : null)
    this.#add(key, calledMs, outcome === "unknown" ? Infinity : this.#nowMs, `n${node} ${text}: ${outcome}`, apply)
  }

  /** Runs a serial read and adds it to the history. Returns the state that it found, or null if it failed. */
  async read(node: number, key: number): Promise<State | null> {
    const calledMs = this.#nowMs
    const rows = await this.#clientResult(
      this.cluster.client(node).query(`SELECT s, v, l, c FROM ks.t WHERE k = ${key}`, {
        consistency: this.#isLocal ? CONSISTENCY.localSerial : CONSISTENCY.serial,
      }),
    )
    if (typeof rows === "string") return null
    this.counts.reads++
    const [s = null, v = null, l = null] = rows[0] ?? []
    const found = { s: s?.readInt32BE(0) ?? null, v: v?.readInt32BE(0) ?? null, l: l === null ? [] : textsOf(l) }
    // An inserted row returns its clustering value even if it is empty; a partition with only a static column returns
    // null.
    const isThere = rows[0]?.[3] !== undefined && rows[0][3] !== null
    const isSeen = (state: State): boolean =>
      state.s === found.s && state.v === found.v && state.l.join() === found.l.join() && exists(state) === isThere
    this.#add(key, calledMs, this.#nowMs, `n${node} read ${key}: ${JSON.stringify(found)}`, (state) =>
      isSeen(state) ? state : null,
    )
    return { ...found, marked: isThere }
  }

  /**
   * Returns the rows of the response or, after an error or a client timeout, what that implies for the outcome of an
   * update.
   */
  async #clientResult(answer: Promise<ClientResult>): Promise<ClientResult["rows"] | "applied" | "unknown" | "failed"> {
    const { clock } = this.cluster.simulation
    const result = answer.then(
      ({ rows }) => rows,
      (error: unknown) => {
        if (!(error instanceof RequestError)) throw error
        if (error instanceof CasWriteUnknownError) return "unknown"
        const isCommit =
          (error instanceof WriteTimeoutError || error instanceof WriteFailureError) && error.writeType === "SIMPLE"
        return isCommit ? "applied" : "failed"
      },
    )
    return Promise.race([result, clock.sleep(CLIENT_TIMEOUT_MS).then(() => "unknown" as const)])
  }

  async #nemesis(random: Random): Promise<void> {
    const { clock, hub } = this.cluster.simulation
    const { nodes, linkConditions } = this.#environment
    while (this.#nowMs < this.#endMs) {
      await clock.sleep(random.float() * 3000)
      const node = this.#aNode(random)
      const kind = random.below(6)
      if (kind === 0)
        hub.conditions = {
          ...linkConditions,
          delayMaxMs: linkConditions.delayMaxMs + 50,
          dropRate: 0.15,
          duplicateRate: 0.15,
        }
      else if (kind === 1) hub.conditions = linkConditions
      else if (kind === 2) this.cluster.heal()
      else if (kind === 3)
        this.cluster.partition(
          [node],
          nodes.filter((other) => other !== node),
        )
      else if (this.cluster.isRunning(node)) {
        if (kind === 4) this.cluster.kill(node)
        else this.cluster.powerLoss(node)
        await clock.sleep(random.float() * 2000)
        await this.cluster.startNode(node)
      }
    }
  }
}

function textsOf(list: Buffer): string[] {
  const texts: string[] = []
  let at = 4
  for (let left = list.readInt32BE(0); left > 0; left--) {
    const size = list.readInt32BE(at)
    texts.push(list.toString("utf8", at + 4, at + 4 + size))
    at += 4 + size
  }
  return texts
}

async function check(environment: Environment): Promise<void> {
  const cluster = await environment.start({})
  const create = (text: string) => cluster.wait(cluster.client(1).query(text))
  await create(`CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`)
  await create("CREATE TABLE ks.t (k int, c int, s int STATIC, v int, l list<text>, PRIMARY KEY (k, c))")
  environment.startBackgroundFaults(cluster)
  const run = new Run(cluster, environment, cluster.simulation.random.child("run"))
  await run.all()
  await environment.settle(cluster, 10_000)
  for (const key of KEYS) expect(await cluster.wait(run.read(1, key))).not.toBeNull()
  for (const [key, history] of run.histories)
    expect(whyNotLinearizable(history, NOTHING), `law 1: partition ${key}`).toBeNull()
  if (process.env["SIMULATION_VERBOSE"] !== undefined) console.log(JSON.stringify(run.counts), environment.toString())
}

forSeeds("concurrent conditional updates are linearizable", 4, (_seed, environment) => check(environment))
// With a single replica, that node decides its own clients' updates locally, interleaved with the Paxos rounds of other
// coordinators.
forSeeds(
  "concurrent conditional updates on a single replica are linearizable",
  5,
  (_seed, environment) => check(environment),
  { copies: 1, dataCenters: 1 },
)
