// Read-your-writes through WAIT FOR VIEW at QUORUM, compared with a model. One node is faulty at any time, and the fault
// moves on without a pause, so a quorum often includes a node that is still behind. For WITH REPAIR, the cells of a
// row are written under different faults, and no hints bring them together.
import { expect } from "vitest"
import { CONSISTENCY, ERROR_CODE, RequestError } from "../../cql/errors.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import { pick, shuffled } from "../../simulation/operator/draws.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type Values, ViewSession, valuesOf } from "../simulated/view-session.ts"

interface Row {
  readonly p: number
  readonly a: number
  readonly b: number
}

interface Model {
  readonly rows: Map<number, Row>
  /** The kind of each value of `a`. */
  readonly kinds: Map<number, number>
}

interface View {
  readonly query: string
  expected(model: Model): object[]
}

const ROUNDS = 10
const DETECTION_MS = 15_000
const MAX_ATTEMPTS = 100
const TRANSIENT: readonly number[] = [ERROR_CODE.unavailable, ERROR_CODE.readTimeout, ERROR_CODE.writeTimeout]
const JOIN = "FROM k.t t JOIN k.kinds s ON t.a = s.a"

const FAULTS = ["kill", "pause", "isolate", "cut", "starve"] as const
type Fault = (typeof FAULTS)[number]

const VIEWS: Readonly<Record<string, View>> = {
  plain: { query: "SELECT p, a, b FROM k.t PRIMARY KEY (a, p)", expected: ({ rows }) => [...rows.values()] },
  totals: {
    query: "SELECT a, sum(b) AS total FROM k.t GROUP BY a",
    expected: ({ rows }) => totalsBy("a", [...rows.values()]),
  },
  joined: { query: `SELECT t.p, t.a, t.b, s.kind ${JOIN}`, expected: joined },
  by_total: {
    query: "SELECT a, total FROM k.totals PRIMARY KEY (total, a)",
    expected: ({ rows }) => totalsBy("a", [...rows.values()]),
  },
  best_kind: {
    query: `SELECT s.kind, sum(t.b) AS total ${JOIN} GROUP BY s.kind ORDER BY total DESC LIMIT 10`,
    expected: (model) => totalsBy("kind", joined(model)),
  },
}

const REPAIRED_VIEWS: Readonly<Record<string, View>> = {
  ...VIEWS,
  with_nulls: {
    query: "SELECT a, sum(b) AS total FROM k.t GROUP BY a",
    expected: ({ rows }) => totalsBy("a", [...rows.values()]),
  },
  united: {
    query: "SELECT a, b FROM k.t WHERE a >= 0 UNION ALL SELECT a, kind FROM k.kinds",
    expected: ({ rows, kinds }) => [
      ...[...rows.values()].map(({ a, b }) => ({ a, b })),
      ...[...kinds].map(([a, b]) => ({ a, b })),
    ],
  },
}

function joined({ rows, kinds }: Model): (Row & { kind: number })[] {
  return [...rows.values()].flatMap((row) => (kinds.has(row.a) ? { ...row, kind: kinds.get(row.a) as number } : []))
}

function totalsBy<T extends Row>(column: keyof T, rows: readonly T[]): object[] {
  return [...Map.groupBy(rows, (row) => row[column])].map(([value, group]) => ({
    [column]: value,
    total: group.reduce((sum, { b }) => sum + b, 0),
  }))
}

function lines(rows: readonly object[]): string[] {
  return rows.map((row) => JSON.stringify(row, ["p", "a", "b", "kind", "total"])).sort()
}

class Run {
  readonly views: Readonly<Record<string, View>>
  readonly #repairs: boolean
  readonly #session: ViewSession
  readonly #nodes: readonly number[]
  readonly #faults: readonly Fault[]
  readonly #model: Model = { rows: new Map(), kinds: new Map() }
  #victim = 0
  #recover: () => unknown = () => {}
  #writes = 0

  constructor(session: ViewSession, { nodes }: Environment, faults: readonly Fault[], repairs: boolean) {
    this.views = repairs ? REPAIRED_VIEWS : VIEWS
    this.#repairs = repairs
    this.#faults = faults
    this.#session = session
    this.#nodes = nodes
  }

  async round(): Promise<void> {
    const { random, clock } = this.#session.cluster.simulation
    await this.#moveFault()
    // Lost view updates are sent again only after a timeout, long after a wait that ignored them would have returned.
    const restores = random.below(2) === 0 ? this.#nodes.map((node) => this.#session.starve(node)) : []
    for (let left = 1 + random.below(5); left > 0; left--) {
      await this.#write()
      await clock.sleep(pick(random, [0, 0, 100, 500]))
    }
    for (const restore of restores) restore()
    if (this.#repairs) await this.#writeInParts()
    else if (random.below(2) === 0) await this.#moveFault()
    await Promise.all(
      Object.keys(this.views).map(async (name) => {
        const wait = `WAIT FOR VIEW k.${name}${this.#repairs ? " WITH REPAIR" : ""} USING CONSISTENCY QUORUM AND TIMEOUT 2m`
        await this.#send(wait, [ERROR_CODE.unavailable])
        await this.#expect(name)
      }),
    )
    // What the wait has promised stays true when the faulty node returns.
    await this.#moveFault()
    for (const pauseMs of [0, 20, 50, 100, 200, 400]) {
      await clock.sleep(pauseMs)
      await Promise.all(Object.keys(this.views).map((name) => this.#expect(name)))
    }
  }

  async #moveFault(node?: number, faults = this.#faults): Promise<void> {
    const { cluster } = this.#session
    const { random, hub } = cluster.simulation
    await this.#recover()
    if (this.#repairs) for (const { parts } of cluster.running) parts.hints.isEnabled = false
    const victim = (this.#victim = node ?? pick(random, this.#nodes))
    const others = this.#nodes.filter((node) => node !== victim)
    const { clock } = cluster.node(victim).process
    this.#recover = () => cluster.heal()
    switch (pick(random, faults)) {
      case "kill":
        this.#recover = () => cluster.startNode(victim)
        return cluster.kill(victim)
      case "pause":
        this.#recover = () => (clock.isPaused = false)
        clock.isPaused = true
        return
      case "isolate":
        return cluster.partition([victim], others)
      case "cut":
        return hub.cut(victim, pick(random, others))
      case "starve":
        this.#recover = this.#session.starve(victim)
    }
  }

  /** Values repeat often, so that results return to earlier ones. */
  async #write(): Promise<void> {
    const { random } = this.#session.cluster.simulation
    const { rows, kinds } = this.#model
    const [p, a, b] = [random.below(5), random.below(3), 1 + random.below(3)]
    const using = `USING TIMESTAMP ${2e15 + ++this.#writes}`
    const choice = random.below(4)
    if (choice === 0) {
      kinds.set(a, b)
      await this.#send(`INSERT INTO k.kinds (a, kind) VALUES (${a}, ${b}) ${using}`)
    } else if (choice === 1) {
      rows.delete(p)
      await this.#send(`DELETE FROM k.t ${using} WHERE p = ${p}`)
    } else {
      rows.set(p, { p, a, b })
      await this.#send(`INSERT INTO k.t (p, a, b) VALUES (${p}, ${a}, ${b}) ${using}`)
    }
  }

  /** Two nodes each miss a cell of a row. A third then fails, before it has delivered its view updates. */
  async #writeInParts(): Promise<void> {
    const { random, clock } = this.#session.cluster.simulation
    const [p, a, b] = [random.below(5), random.below(3), 1 + random.below(3)]
    const victims = shuffled(random, this.#nodes)
    const restores: (() => void)[] = []
    this.#model.rows.set(p, { p, a, b })
    for (const change of shuffled(random, [`a = ${a}`, `b = ${b}`])) {
      await this.#moveFault(victims.pop(), ["kill", "isolate"])
      await clock.sleep(pick(random, [0, DETECTION_MS, DETECTION_MS]))
      restores.push(...this.#nodes.map((node) => this.#session.starve(node)))
      await this.#send(`UPDATE k.t USING TIMESTAMP ${2e15 + ++this.#writes} SET ${change} WHERE p = ${p}`)
    }
    await this.#moveFault(victims.pop())
    for (const restore of restores) restore()
  }

  async #expect(name: string): Promise<void> {
    const found = lines(await this.#send(`SELECT * FROM k.${name}`))
    expect(found, name).toEqual(lines((this.views[name] as View).expected(this.#model)))
  }

  /** Sends the statement at QUORUM through healthy nodes, until it does not fail with one of the given errors. */
  async #send(text: string, retried = TRANSIENT): Promise<Values[]> {
    const { random, clock } = this.#session.cluster.simulation
    const healthy = this.#nodes.filter((node) => node !== this.#victim)
    for (let attempt = 1; ; attempt++) {
      try {
        const result = await this.#session.send(text, { consistency: CONSISTENCY.quorum }, pick(random, healthy))
        return valuesOf(result)
      } catch (error) {
        if (!(error instanceof RequestError) || !retried.includes(error.code) || attempt === MAX_ATTEMPTS) throw error
        await clock.sleep(200)
      }
    }
  }
}

for (const { nodes, repairs } of [false, true].flatMap((repairs) => [3, 5].map((nodes) => ({ nodes, repairs })))) {
  forSeeds(
    `a read at QUORUM after a wait${repairs ? " with repair" : ""} has every write, on ${nodes} nodes`,
    // Each kind of wait meets both sizes of outbox.
    { all: 2, sample: [repairs === (nodes === 3) ? 2 : 1] },
    async (seed, environment) => {
      const isOutboxSmall = seed % 2 === 0
      // Updates for a live replica that accepts none stay in memory, and a full outbox sends nothing new.
      const faults = FAULTS.filter((fault) => fault !== "starve" || !isOutboxSmall)
      const tuning = isOutboxSmall ? { maxObligationsInMemory: 16 } : {}
      const cluster = await environment.start({
        warned: () => undefined,
        onError: (line) => expect.fail(line),
        configure: () => ({
          hasViewExtensions: true,
          tokensPerNode: 2,
          tuning,
          ...(repairs ? { autoRepair: false } : {}),
        }),
      })
      const session = new ViewSession(cluster)
      await session.run(`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
      await session.run("CREATE TABLE k.t (p int PRIMARY KEY, a int, b int)")
      await session.run("CREATE TABLE k.kinds (a int PRIMARY KEY, kind int)")
      const run = new Run(session, environment, faults, repairs)
      for (const [name, { query }] of Object.entries(run.views)) {
        await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query}`)
        await session.run(`WAIT FOR VIEW k.${name}`)
      }
      environment.startBackgroundFaults(cluster)
      for (let round = 0; round < ROUNDS; round++) {
        cluster.laggingViews = round % 4 < 2 ? [] : [round % 4 === 2 ? "*" : "k.by_total"]
        await cluster.wait(run.round())
      }
    },
    { nodes, copies: 3, dataCenters: 1, linkDelayMs: 5, diskStallMs: 500, linkStallMs: 500 },
  )
}
