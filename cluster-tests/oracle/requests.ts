// The requests that differential tests send to both servers. They are plain data, so that a run can be recorded and
// replayed. Each carries its own current time, so that TTLs expire identically on both servers.
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import {
  type ResponseFrame,
  type BatchStatement,
  type QueryParameters,
  errorOf,
} from "../../cql/protocol/client-side.ts"
import { type ResponseText, type PreparedResponse, responseText } from "../../simulation/client/response-text.ts"
import type { CqlClient } from "../../simulation/client/cql-client.ts"
import type { BackEnd } from "../cql/golden-run.ts"
import type { Request, Step } from "../generator/world.ts"
import { USE_KEYSPACE, createKeyspace } from "../generator/world.ts"
import { comparable } from "./comparable.ts"

/** One protocol request. Serialized in recordings; property names are part of the format. */
export interface OracleRequest {
  /** One request, or the statements of a BATCH message if `batchType` is not null. */
  readonly requests: readonly Request[]
  readonly batchType: number | null
  /** The current time, as used for TTL expiry. */
  readonly nowSeconds: number
  /** The timestamp of writes, or null to let the server assign it. */
  readonly timestampMicros: number | null
}

/** A request and Cassandra's response to it. Serialized in recordings; property names are part of the format. */
export interface RecordedResponse {
  readonly question: OracleRequest
  readonly theirs: readonly string[]
}

const MAX_PAGES = 3000
/** After this many pages of the requested size, the remaining rows are fetched in pages of LARGE_PAGE_SIZE. */
const SMALL_PAGES = 3
const LARGE_PAGE_SIZE = 5000
const FIRST_TIMESTAMP = 1_700_000_000_000_000

/**
 * Converts a step into requests at the time `nowSeconds`. `count` is the number of earlier requests, which makes write
 * timestamps increase.
 */
export function oracleRequestsOf(
  step: Step,
  count: number,
  nowSeconds: number,
  hasWriteTimes: boolean,
): OracleRequest[] {
  return requestsOf(step).map((requests, index) => ({
    requests,
    batchType: step.kind === "batch" ? step.type : null,
    nowSeconds,
    timestampMicros: hasWriteTimes ? FIRST_TIMESTAMP + 1000 * (count + index) : null,
  }))
}

/** Returns the error line of a response, or an empty string if the request was accepted. */
export function rejectionOf(lines: readonly string[]): string {
  return lines.find((line) => line.startsWith("error ")) ?? ""
}

function requestsOf(step: Step): (readonly Request[])[] {
  switch (step.kind) {
    case "ask":
      return [[step.request]]
    case "batch":
      return [step.requests]
    case "same":
      return step.requests.map((request) => [request])
    case "row":
      return [[step.write], [step.read]]
    case "view":
      return [[step.view], [step.base]]
    case "index":
      return [[step.found], [step.all]]
    case "flush":
    case "sleep":
      return []
  }
}

/** Sends requests to one server, and tracks the statements that are prepared on it. */
export class RequestRunner {
  readonly #backEnd: BackEnd
  readonly #translate: (text: string) => string
  /** Prepared statements, keyed by node and statement text. */
  readonly #prepared = new Map<string, PreparedResponse>()
  #turn = 0

  /** `translate` adapts the text of unprepared statements to this server. */
  constructor(backEnd: BackEnd, translate = (text: string): string => text) {
    this.#backEnd = backEnd
    this.#translate = translate
  }

  /** Creates the generator's keyspace, which must not exist yet, and selects it on every node. */
  async begin(): Promise<void> {
    const { nodes, replicationFactor } = this.#backEnd
    for (let node = 1; node <= nodes; node++) {
      const client = await this.#backEnd.client(node)
      if (node === 1)
        await this.#backEnd.wait(
          client.query(`${createKeyspace(replicationFactor).text} AND durable_writes = false`, {}),
        )
      await this.#backEnd.wait(client.query(USE_KEYSPACE.text, {}))
    }
  }

  async flush(): Promise<void> {
    await this.#backEnd.faults?.flush()
  }

  /**
   * Sends a request and returns the response as normalised golden file lines, with all pages combined. `pageSize`
   * overrides the request's own page size for every page.
   */
  async send(question: OracleRequest, pageSize: number | null = null): Promise<readonly string[]> {
    const { requests, batchType } = question
    const node = 1 + (this.#turn++ % this.#backEnd.nodes)
    const client = await this.#backEnd.client(node)
    if (batchType !== null) return comparable(await this.#batch(node, client, question))
    const request = requests[0] as Request
    // Keep the small page size throughout if there is a LIMIT. Cassandra restarts from the first row when the page size
    // grows beyond it.
    const hasLimit = /(?<!PARTITION) LIMIT /.test(request.text)
    return comparable(
      await this.#pages(
        node,
        client,
        question,
        { ...request, pageSize: pageSize ?? request.pageSize },
        pageSize === null && !hasLimit ? SMALL_PAGES : MAX_PAGES,
      ),
    )
  }

  async #pages(
    node: number,
    client: CqlClient,
    question: OracleRequest,
    request: Request,
    smallPages: number,
  ): Promise<string[]> {
    const lines: string[] = []
    let pagingState: Buffer | null = null
    for (let page = 0; page < MAX_PAGES; page++) {
      const answer = await this.#one(
        node,
        client,
        question,
        page < smallPages ? request : { ...request, pageSize: LARGE_PAGE_SIZE },
        pagingState,
      )
      // Cassandra cannot resume from some of its own paging states, such as those of GROUP BY, so retry without paging.
      if (answer.kind === "error" && page > 0 && /Invalid value for the paging state/.test(answer.lines.at(-1) ?? ""))
        return this.#pages(node, client, question, { ...request, pageSize: 0 }, smallPages)
      if (answer.kind === "error" && page > 0) return [...answer.lines]
      lines.push(...(page === 0 ? answer.lines : answer.lines.filter((line) => !line.startsWith("warning: ")).slice(1)))
      pagingState = answer.pagingState
      if (pagingState === null) return lines
    }
    return [...lines, `more than ${MAX_PAGES} pages`]
  }

  async #one(
    node: number,
    client: CqlClient,
    question: OracleRequest,
    { text, values, names, isPrepared, pageSize }: Request,
    pagingState: Buffer | null,
  ): Promise<ResponseText> {
    const parameters = {
      ...parametersOf(question),
      ...(values.length === 0 ? {} : { values }),
      ...(names === null || isPrepared ? {} : { names }),
      ...(pageSize === 0 ? {} : { pageSize }),
      ...(pagingState === null ? {} : { pagingState }),
    }
    if (!isPrepared) return this.#settled(await this.#backEnd.wait(client.query(this.#translate(text), parameters)))
    for (let tries = 0; ; tries++) {
      const prepared = await this.#prepare(node, client, text)
      if ("opcode" in prepared) return textOf(prepared)
      const answer = await this.#backEnd.wait(client.execute(prepared.id, prepared.resultMetadataId, parameters))
      if (!isUnprepared(answer) || tries > 1) return this.#settled(answer)
      this.#prepared.delete(`${node} ${text}`)
    }
  }

  async #batch(node: number, client: CqlClient, question: OracleRequest): Promise<readonly string[]> {
    for (let tries = 0; ; tries++) {
      const statements: BatchStatement[] = []
      for (const { text, values, isPrepared } of question.requests) {
        const prepared = isPrepared ? await this.#prepare(node, client, text) : null
        if (prepared !== null && "opcode" in prepared) return textOf(prepared).lines
        statements.push({ query: prepared === null ? text : prepared.id, values })
      }
      const answer = await this.#backEnd.wait(client.batch(question.batchType ?? 0, statements, parametersOf(question)))
      if (!isUnprepared(answer) || tries > 1) return (await this.#settled(answer)).lines
      this.#prepared.clear()
    }
  }

  async #settled(answer: ResponseFrame): Promise<ResponseText> {
    const text = textOf(answer)
    await this.#backEnd.settle(text)
    return text
  }

  async #prepare(node: number, client: CqlClient, text: string): Promise<PreparedResponse | ResponseFrame> {
    const known = this.#prepared.get(`${node} ${text}`)
    if (known !== undefined) return known
    const answer = await this.#backEnd.wait(client.prepare(text))
    const { prepared } = textOf(answer)
    if (prepared === null) return answer
    this.#prepared.set(`${node} ${text}`, prepared)
    return prepared
  }
}

function parametersOf({ nowSeconds, timestampMicros }: OracleRequest): QueryParameters {
  return {
    consistency: CONSISTENCY.quorum,
    nowSeconds,
    ...(timestampMicros === null
      ? {}
      : { timestamp: [Math.floor(timestampMicros / 2 ** 32), timestampMicros >>> 0] as const }),
  }
}

function isUnprepared(answer: ResponseFrame): boolean {
  return answer.opcode === OPCODE.error && errorOf(answer).code === ERROR_CODE.unprepared
}

/**
 * Formats a response, and turns a decoding failure into an error line so that the run continues. The test client does
 * not format numbers larger than 64 KiB, and Cassandra can send malformed metadata.
 */
function textOf(answer: ResponseFrame): ResponseText {
  try {
    return responseText(answer)
  } catch (error) {
    return {
      kind: "error",
      lines: [`error unreadable: ${(error as Error).message}`],
      pagingState: null,
      rows: [],
      prepared: null,
    }
  }
}
