// Subscribers to tables and to the views of the other features. They change coordinators, lose responses and resume after
// errors. Once the views equal SQLite, each copy must follow, well before a coordinator's periodic rerun.
import { CONSISTENCY } from "../../../cql/errors.ts"
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { SubscriberCopy } from "../../simulated/subscriber-copy.ts"
import { type ConcurrentClient, type Feature, type View, baseTables } from "../harness/feature.ts"
import { expectRows } from "../harness/rows.ts"
import { type Session, isCausedByFault } from "../harness/session.ts"
import type { Sqlite } from "../harness/sqlite.ts"
import { FEATURE as BASIC } from "./basic.ts"
import { FEATURE as DISTINCT } from "./distinct.ts"
import { FEATURE as EXPRESSIONS } from "./expressions.ts"
import { FEATURE as OVER_JOINS } from "./over-joins.ts"
import { FEATURE as TOP_N } from "./top-n.ts"

const KINDS = [BASIC, DISTINCT, EXPRESSIONS, TOP_N, OVER_JOINS]
const CONVERGENCE_MS = 10_000
const POLL_MS = 50

export const FEATURE: Feature = {
  name: "live-queries",
  draw: (random, name) => pick(random, KINDS).draw(random, name),
  examples: [],
  startClient(session, random, views) {
    const subscribers = drawQueries(random, views).map(
      (query, index) => new Subscriber(session, random.child(`subscriber ${index}`), query),
    )
    return {
      async check(expected) {
        for (const subscriber of subscribers) await subscriber.check(expected)
      },
      stop: () => subscribers.forEach((subscriber) => subscriber.stop()),
    }
  },
}

/** Returns queries that are the same in both languages. One of them occurs twice, so that its runs are shared. */
function drawQueries(random: Random, views: readonly View[]): string[] {
  const scans = shuffled(random, views)
    .slice(0, 3)
    .map(({ name }) => `SELECT * FROM ${name}`)
  const { name, key } = pick(random, baseTables(views))
  const partition = `FROM ${name} WHERE ${key[0]!.name} = ${pick(random, key[0]!.values)}`
  const order = key.length > 1 ? `ORDER BY id ${pick(random, ["ASC", "DESC"])} LIMIT 3` : ""
  const queries = [
    ...scans,
    `SELECT * FROM ${name}`,
    `SELECT * ${partition} ${order}`,
    `SELECT count(*) AS n ${partition}`,
  ]
  return [...queries, pick(random, queries)]
}

class Subscriber implements ConcurrentClient {
  readonly #session: Session
  readonly #query: string
  readonly #copy = new SubscriberCopy()
  #failure: unknown = null
  #isStopped = false

  constructor(session: Session, random: Random, query: string) {
    this.#session = session
    this.#query = query
    this.#follow(random).catch((error: unknown) => {
      this.#failure = error
    })
  }

  async check(expected: Sqlite): Promise<void> {
    const query = this.#query
    const rows = expected.rows(query)
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      if (this.#failure !== null) throw this.#failure
      try {
        expectRows(`the copy of ${query}`, this.#copy.rows, rows)
        // SQLite does not know the order of a scan.
        return expectRows(`the copy of ${query}`, this.#copy.rows, await this.#session.rows(query), true)
      } catch (error) {
        if (waitedMs >= CONVERGENCE_MS) throw error
      }
      await this.#session.sleep(POLL_MS)
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  async #follow(random: Random): Promise<void> {
    const session = this.#session
    const text = `SUBSCRIBE TO (${this.#query}) ${pick(random, ["", "WITH heartbeat = 30s"])}`
    const consistency = pick(random, [CONSISTENCY.one, CONSISTENCY.quorum])
    const pagesPerNode = pick(random, [1, 5, 1000])
    for (let node = 0; !this.#isStopped;) {
      const { nodes } = session
      if (nodes.length > 0 && (!nodes.includes(node) || oneIn(random, pagesPerNode))) node = pick(random, nodes)
      try {
        const page = await session.send(text, { node, consistency, pageSize: 1, pagingState: this.#copy.pagingState })
        if (!oneIn(random, 10)) this.#copy.apply(page)
        await session.sleep(random.below(20))
      } catch (error) {
        if (!isCausedByFault(error)) throw error
        await session.sleep(300)
      }
    }
  }
}
