// A client that outlives its servers: it asks one node until that ends, then another. Every statement gets an answer or loses
// its node. It never gives up earlier, so that nothing of it can still wait in a socket when it goes on.
import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { answerText } from "../../simulation/client/answer-text.ts"
import { type SocketClient, connect } from "../../simulation/client/socket-client.ts"
import type { TestCluster } from "../processes/cluster.ts"
import type { Outcome, Session } from "../../simulation/workloads/workload.ts"

/** Longer than any fault and any timeout of the servers together. */
const PATIENCE_MS = 90_000

/**
 * What a server may answer while others fail. The statement may still take effect, but for those of NOT_DONE. A failure is a replica that
 * cannot follow the schema for a while; one that met a bug counts it, and the rounds look at that.
 */
const EXPECTED = /^error (unavailable|writeTimeout|readTimeout|writeFailure|readFailure|casWriteUnknown|truncate|overloaded|isBootstrapping):/
const NOT_DONE = /^error (unavailable|isBootstrapping|overloaded):/

export class RealSession implements Session {
  readonly #cluster: TestCluster
  readonly #random: Random
  /** The only node that it asks; null: any. */
  readonly #node: number | null
  #connection: SocketClient | null = null

  constructor(cluster: TestCluster, random: Random, node: number | null = null) {
    this.#cluster = cluster
    this.#random = random
    this.#node = node
  }

  async ask(text: string, consistency: Consistency = CONSISTENCY.quorum, expected?: RegExp): Promise<Outcome> {
    this.#connection ??= await this.#connect()
    const connection = this.#connection
    const question = connection.client.query(text, { consistency }).then(
      (answer) => answerText(answer),
      () => null,
    )
    const answer = await withinPatience(question, text)
    if (answer === null) {
      connection.end()
      this.#connection = null
      return { kind: "unknown", rows: [] }
    }
    const [first = "", ...rows] = answer.lines.filter((line) => !line.startsWith("warning: "))
    if (answer.kind !== "error") return { kind: "done", rows: rows.map((line) => line.split(" | ")) }
    if (!EXPECTED.test(first) && expected?.test(first) !== true) throw new Error(`${first}\nfor ${text}`)
    return { kind: NOT_DONE.test(first) ? "refused" : "unknown", rows: [] }
  }

  end(): void {
    this.#connection?.end()
    this.#connection = null
  }

  async #connect(): Promise<SocketClient> {
    const deadlineMs = performance.now() + PATIENCE_MS
    for (;;) {
      const nodes = this.#cluster.local.nodes.filter(({ node, state }) => state === "running" && (this.#node === null || this.#node === node))
      const node = nodes[this.#random.below(Math.max(nodes.length, 1))]
      try {
        if (node !== undefined) return await withinPatience(connect(`${node.address}:${node.nativePort}`), "STARTUP")
      } catch (error) {
        if (performance.now() > deadlineMs) throw error
      }
      await sleep(20)
    }
  }
}

async function withinPatience<T>(answer: Promise<T>, text: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no answer in ${PATIENCE_MS / 1000} s to ${text}`)), PATIENCE_MS)
  })
  return Promise.race([answer, late]).finally(() => clearTimeout(timer))
}
