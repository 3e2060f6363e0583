// A client that outlives its servers: it asks one node until that ends, then another. Every statement gets an answer or
// loses its node. It never gives up earlier, so that nothing of it can still wait in a socket when it goes on.
import { CONSISTENCY, type Consistency, consistencyName } from "../../cql/errors.ts"
import type { Answer } from "../../cql/protocol/client-side.ts"
import type { Random } from "../../runtime/random.ts"
import type { Client, StatementFailure } from "../public-types.ts"
import type { History } from "./history.ts"
import { PATIENCE_MS, type Testbed, eventually } from "../testbeds/testbed.ts"
import type { Outcome, Session } from "../workloads/workload.ts"
import { type AnswerText, answerText } from "../client/answer-text.ts"
import type { CqlClient } from "../client/cql-client.ts"
import { driverClient } from "../client/driver-client.ts"
import type { SocketClient } from "../client/socket-client.ts"

/**
 * What a server may answer while others fail. The statement may still take effect, but for those of NOT_DONE. A failure
 * is a replica that cannot follow the schema for a while; one that met a bug logs it.
 */
const EXPECTED = /^error (closed|writeTimeout|readTimeout|writeFailure|readFailure|casWriteUnknown|truncate):/
const NOT_DONE = /^error (unavailable|isBootstrapping|overloaded):|^error server: .*\. Nothing has changed$/
const CLOSED: AnswerText = {
  kind: "error",
  lines: ["error closed: the connection was lost"],
  pagingState: null,
  rows: [],
  prepared: null,
}

export interface SessionOptions {
  /** The only node that it asks; absent: any. */
  readonly node?: string
  readonly history?: History
  /** Who it is in the history. */
  readonly actor?: string
}

export class RoamingSession implements Session {
  readonly client: Client = driverClient({ exchange: (...request) => this.exchange(...request), outcomeOf })
  readonly #bed: Testbed
  readonly #random: Random
  readonly #options: SessionOptions
  #connection: (SocketClient & { readonly node: string }) | null = null
  #isOver = false

  constructor(bed: Testbed, random: Random, options: SessionOptions = {}) {
    this.#bed = bed
    this.#random = random
    this.#options = options
  }

  async ask(text: string, consistency: Consistency = CONSISTENCY.quorum, expected?: RegExp): Promise<Outcome> {
    const {
      kind,
      lines: [first = "", ...rows],
    } = await this.exchange(text, consistency)
    if (kind !== "error") return { kind: "done", rows: rows.map((line) => line.split(" | ")) }
    const outcome = expected?.test(first) === true ? "unknown" : outcomeOf(first)
    if (outcome === "invalid") throw new Error(`${first}\nfor ${text}`)
    return { kind: outcome, rows: [] }
  }

  /**
   * One statement and its answer without warnings, noted in the history. A lost connection is the answer "error
   * closed".
   */
  async exchange(
    text: string,
    consistency: Consistency,
    send = (client: CqlClient): Promise<Answer> => client.query(text, { consistency }),
  ): Promise<AnswerText> {
    this.#connection ??= await eventually(this.#bed.time, () => this.#connect())
    if (this.#connection === null) return CLOSED
    const { client, node } = this.#connection
    const { history, actor = "client" } = this.#options
    const ended = history?.begin(actor, `${node} ${consistencyName(consistency)} ${text}`)
    const answer = await this.#withinPatience(
      send(client).then(answerText, (error: unknown) => {
        if (!client.isClosed) throw error
        this.disconnect()
        return CLOSED
      }),
      text,
    )
    const lines = answer.lines.filter((line) => !line.startsWith("warning: "))
    ended?.(answer.kind === "error" ? outcomeOf(lines[0] ?? "") : "done", answerLine({ ...answer, lines }))
    return { ...answer, lines }
  }

  /** The next statement takes a new connection. */
  disconnect(): void {
    this.#connection?.end()
    this.#connection = null
  }
  /** For good: it stops looking for a node. */
  end(): void {
    this.#isOver = true
    this.disconnect()
  }

  async #connect(): Promise<(SocketClient & { readonly node: string }) | null> {
    if (this.#isOver) return null
    const nodes = this.#bed.names.filter((name) => this.#bed.isRunning(name) && (this.#options.node ?? name) === name)
    const node = nodes[this.#random.below(Math.max(nodes.length, 1))]
    if (node === undefined)
      throw new Error(this.#options.node === undefined ? "no node runs" : `${this.#options.node} does not run`)
    return { ...(await this.#withinPatience(this.#bed.connect(node), "STARTUP")), node }
  }

  #withinPatience<T>(answer: Promise<T>, text: string): Promise<T> {
    const late = Promise.withResolvers<never>()
    const cancel = this.#bed.time.after(PATIENCE_MS, () =>
      late.reject(new Error(`no answer in ${PATIENCE_MS / 1000} s to ${text}`)),
    )
    return Promise.race([answer, late.promise]).finally(cancel)
  }
}

/** As scenarios say it: `1 | 'a'; 2 | 'b'`, `nothing`, `ok`, `error unavailable: ...`. */
export function answerLine({ kind, lines }: AnswerText): string {
  return kind === "rows" ? lines.slice(1).join("; ") || "nothing" : (lines[0] ?? "")
}

function outcomeOf(error: string): StatementFailure["outcome"] {
  return NOT_DONE.test(error) ? "refused" : EXPECTED.test(error) ? "unknown" : "invalid"
}
