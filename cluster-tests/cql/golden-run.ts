// Runs one golden file (golden-file.ts) against a back end. The commands are:
//
//   cql [node=N] [cl=QUORUM] [page=N] [pages=MAX] [now=SECONDS] [timestamp=MICROS]
//       Runs statements.
//   prepare [node=N] [cl=..]
//       Prepares one statement, and executes it once for each line `with VALUE, ...`.
//       A value is 'text', int N, bigint N, 0xHEX, null or unset.
//   login
//       Opens a session for each line `name password`. Later commands select it with `as=name`.
//   sleep ms=N
//   partition 1 | 2,3     heal     kill 2     restart 2     flush
//       Available on simulated clusters only.
//
// In input, $(x*65536) expands to that many x. In output, runs of 10,000 or more x are abbreviated in the same way.
//
// `differs=ID` marks a case to which Cassandra responds differently; the line with that ID in differences.md explains why.
// `apart=ID` does the same for a case that is not run against Cassandra, because it would harm the server or its output
// is not reproducible.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { ResponseFrame, QueryParameters } from "../../cql/protocol/client-side.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type ResponseText, responseText } from "../../simulation/client/response-text.ts"
import { type CqlClient, type Login, RefusedError } from "../../simulation/client/cql-client.ts"
import { type GoldenCase, type GoldenFile, numberOf, statementsOf } from "./golden-file.ts"

/** A cluster that golden files can run against, either simulated or real. */
export interface BackEnd {
  readonly nodes: number
  readonly replicationFactor: number
  /** Returns a session with the node. The same session is reused until the node is killed. */
  client(node: number): Promise<CqlClient>
  /** Opens a new session. Rejects with RefusedError if the login fails. */
  login(login: Login): Promise<CqlClient>
  /** Waits for `work`. A simulated back end runs the simulation until it completes. */
  wait<T>(work: Promise<T>): Promise<T>
  /** Called after every response, to wait for view updates and any other background effects of a write. */
  settle(answer: ResponseText): Promise<void>
  sleep(ms: number): Promise<void>
  /** The fault injection commands, or null if the back end does not support them. */
  readonly faults: FaultCommands | null
}

export interface FaultCommands {
  partition(groups: readonly (readonly number[])[]): void
  heal(): void
  kill(node: number): void
  restart(node: number): Promise<void>
  flush(): Promise<void>
}

const KEYSPACE = "ks"
/** Stops endless paging. No golden file needs this many pages. */
const MAX_PAGES = 1000

/** One statement and the lines of its response. */
export interface StatementRun {
  readonly statement: string
  readonly lines: readonly string[]
}

/** The results of a golden file: for each case, the results of its statements. */
export type GoldenRun = readonly (readonly StatementRun[])[]

/** Formats the results of a case as the text that belongs below its ---- divider. */
export function outputOf(runs: readonly StatementRun[]): string {
  return runs
    .flatMap(({ lines }) => lines)
    .join("\n")
    .replaceAll(/x{10000,}/g, (run) => `$(x*${run.length})`)
}

/** Runs every case of the file in order. The back end must hold only system keyspaces. */
export async function runGoldenFile(file: GoldenFile, backEnd: BackEnd): Promise<GoldenRun> {
  const run = new Run(backEnd)
  await run.begin()
  const runs: (readonly StatementRun[])[] = []
  for (const one of file.cases) {
    try {
      runs.push(
        await run.one({
          ...one,
          input: one.input.replaceAll(/\$\((\w+)\*(\d+)\)/g, (_, part: string, times: string) =>
            part.repeat(Number(times)),
          ),
        }),
      )
    } catch (error) {
      if (error instanceof Error) error.message += `\nat ${file.name}:${one.line}`
      throw error
    }
  }
  return runs
}

class Run {
  readonly #backEnd: BackEnd
  readonly #sessions = new Map<string, CqlClient>()

  constructor(backEnd: BackEnd) {
    this.#backEnd = backEnd
  }

  async begin(): Promise<void> {
    const { nodes, replicationFactor } = this.#backEnd
    await this.#send(1, (client) =>
      client.query(
        `CREATE KEYSPACE ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replicationFactor}}`,
        {},
      ),
    )
    for (let node = 1; node <= nodes; node++) await this.#use(node)
  }

  async one(one: GoldenCase): Promise<readonly StatementRun[]> {
    switch (one.command) {
      case "":
      case "cluster":
      case "dialect":
      case "extensions":
        return []
      case "cql":
        return this.#cql(one)
      case "prepare":
        return this.#prepare(one)
      case "login":
        return this.#login(one)
      case "sleep":
        await this.#backEnd.sleep(numberOf(one, "ms", 0))
        return []
      default:
        await this.#fault(one)
        return []
    }
  }

  async #login({ input }: GoldenCase): Promise<StatementRun[]> {
    const runs: StatementRun[] = []
    for (const line of input.split("\n")) {
      const [name = "", password = ""] = line.split(" ")
      runs.push({ statement: line, lines: await this.#loggedIn({ name, password }) })
    }
    return runs
  }

  async #loggedIn(login: Login): Promise<readonly string[]> {
    try {
      const client = await this.#backEnd.login(login)
      this.#sessions.set(login.name, client)
      return responseText(await this.#backEnd.wait(client.query(`USE ${KEYSPACE}`, {}))).lines
    } catch (error) {
      if (error instanceof RefusedError) return responseText(error.response).lines
      throw error
    }
  }

  async #cql(one: GoldenCase): Promise<StatementRun[]> {
    const runs: StatementRun[] = []
    for (const statement of statementsOf(one.input)) {
      runs.push({
        statement,
        lines: await this.#pages(
          one,
          (client, parameters) => client.query(statement, parameters),
          this.#parameters(one),
        ),
      })
    }
    return runs
  }

  async #prepare(one: GoldenCase): Promise<StatementRun[]> {
    const statement = one.input
      .split("\n")
      .filter((line) => !line.startsWith("with "))
      .join("\n")
    const { lines, prepared } = await this.#send(one, (client) => client.prepare(statement))
    const runs: StatementRun[] = [{ statement, lines }]
    for (const line of one.input.split("\n")) {
      if (prepared === null || !line.startsWith("with ")) continue
      const values = boundValues(line.slice(5))
      const execute = (client: CqlClient, parameters: QueryParameters): Promise<ResponseFrame> =>
        client.execute(prepared.id, prepared.resultMetadataId, parameters)
      runs.push({
        statement: `${statement}\n${line}`,
        lines: await this.#pages(one, execute, { ...this.#parameters(one), values }),
      })
    }
    return runs
  }

  /** Fetches all pages. Each page after the first is preceded by a line `-- page N`. */
  async #pages(
    one: GoldenCase,
    start: (client: CqlClient, parameters: QueryParameters) => Promise<ResponseFrame>,
    parameters: QueryParameters,
  ): Promise<string[]> {
    const lines: string[] = []
    let answer = await this.#send(one, (client) => start(client, parameters))
    lines.push(...answer.lines)
    for (let page = 2; answer.pagingState !== null && page <= numberOf(one, "pages", MAX_PAGES); page++) {
      const pagingState = answer.pagingState
      answer = await this.#send(one, (client) => start(client, { ...parameters, pagingState }))
      lines.push(`-- page ${page}`, ...(answer.kind === "rows" ? answer.lines.slice(1) : answer.lines))
    }
    return lines
  }

  #parameters(one: GoldenCase): QueryParameters {
    const level = one.arguments.get("cl") ?? "QUORUM"
    const consistency =
      CONSISTENCY[
        level.toLowerCase().replace(/_(.)/, (_, letter: string) => letter.toUpperCase()) as keyof typeof CONSISTENCY
      ]
    if (consistency === undefined) throw new Error(`consistency level ${level}`)
    const timestamp = numberOf(one, "timestamp", -1)
    return {
      consistency,
      ...(one.arguments.has("page") ? { pageSize: numberOf(one, "page", 0) } : {}),
      ...(one.arguments.has("now") ? { nowSeconds: numberOf(one, "now", 0) } : {}),
      ...(timestamp >= 0 ? { timestamp: [Math.floor(timestamp / 2 ** 32), timestamp >>> 0] as const } : {}),
    }
  }

  async #send(by: GoldenCase | number, ask: (client: CqlClient) => Promise<ResponseFrame>): Promise<ResponseText> {
    const client = await this.#clientOf(by)
    const answer = responseText(await this.#backEnd.wait(ask(client)))
    await this.#backEnd.settle(answer)
    return answer
  }

  /** Returns the session for a case, or for a node given by number. */
  #clientOf(by: GoldenCase | number): Promise<CqlClient> {
    if (typeof by === "number") return this.#backEnd.client(by)
    const name = by.arguments.get("as")
    if (name === undefined) return this.#backEnd.client(this.#nodeOf(by))
    const session = this.#sessions.get(name)
    if (session === undefined) throw new Error(`${name} has not logged in`)
    return Promise.resolve(session)
  }

  async #use(node: number): Promise<void> {
    const { kind, lines } = await this.#send(node, (client) => client.query(`USE ${KEYSPACE}`, {}))
    if (kind !== "keyspace") throw new Error(lines.join("\n"))
  }

  #nodeOf(one: GoldenCase): number {
    return Math.min(numberOf(one, "node", 1), this.#backEnd.nodes)
  }

  async #fault(one: GoldenCase): Promise<void> {
    const { faults } = this.#backEnd
    if (faults === null) throw new Error(`no ${one.command} here`)
    const args = one.head.slice(one.command.length).trim()
    switch (one.command) {
      case "partition":
        faults.partition(args.split("|").map((group) => group.split(",").map(Number)))
        return
      case "heal":
        faults.heal()
        return
      case "kill":
        faults.kill(Number(args))
        return
      case "restart":
        await faults.restart(Number(args))
        await this.#use(Number(args))
        return
      case "flush":
        await faults.flush()
        return
      default:
        throw new Error(`an unknown command: ${one.command}`)
    }
  }
}

function boundValues(text: string): (Buffer | null | undefined)[] {
  return [...text.matchAll(/'((?:[^']|'')*)'|int (-?\d+)|bigint (-?\d+)|0x([0-9a-fA-F]*)|(null)|(unset)/g)].map(
    ([, quoted, int, bigint, hex, isNull]) => {
      if (quoted !== undefined) return Buffer.from(quoted.replaceAll("''", "'"))
      if (hex !== undefined) return Buffer.from(hex, "hex")
      if (isNull !== undefined) return null
      const bytes = Buffer.alloc(int === undefined ? 8 : 4)
      if (int !== undefined) bytes.writeInt32BE(Number(int))
      else if (bigint !== undefined) bytes.writeBigInt64BE(BigInt(bigint))
      else return undefined
      return bytes
    },
  )
}
