// The bare protocol server: the native protocol layer on a real socket, with no database behind it. It responds to
// every EXECUTE immediately, with one row of about 150 bytes if the statement starts with SELECT and with Void
// otherwise. Its cost per request is the baseline to which the rest of the database adds.
//
//   node bench/protocol-canned.ts [--port 9142] [--seconds 0]
//
// It prints one line once it is listening, and works with any load generator for protocol v4. With --seconds it exits
// by itself after that time, which lets `node --cpu-prof` write its profile.
import { parseArgs } from "node:util"
import { createProtocolServer } from "../cql/protocol/server.ts"
import type { ColumnSpecification, PreparedDescription, ResultMetadata } from "../cql/metadata.ts"
import type { Reply, RequestHandler } from "../cql/request.ts"
import { packTuple } from "../data/types/tuples.ts"
import { Buffer, md5 } from "../runtime/pure.ts"
import { RealByteListener } from "../runtime/real/real-byte-listener.ts"
import { RealClock } from "../runtime/real/real-clock.ts"
import { throwBug } from "../runtime/simulated/loud-bugs.ts"

const TEXT = { kind: "native", name: "text" } as const

function column(name: string): ColumnSpecification {
  return { keyspace: "ks", table: "t", name, type: TEXT }
}

const METADATA: ResultMetadata = { columns: ["pk", "c0", "c1", "c2"].map(column), id: md5("canned") }

function cannedRow(): Buffer {
  const values = ["u000000000", "x".repeat(34), "y".repeat(34), "z".repeat(34)]
  return packTuple(values.map((value) => Buffer.from(value)))
}

class CannedHandler implements RequestHandler {
  readonly #statements = new Map<string, PreparedDescription>()
  readonly #row = cannedRow()

  query(_text: string, _options: unknown, reply: Reply): void {
    reply.void()
  }
  prepare(text: string, _keyspace: string | null, reply: Reply): void {
    const id = md5(text)
    const bindVariables = (text.match(/\?/g) ?? []).map((_, i) => column("v" + i))
    const statement = {
      id,
      bindVariables,
      partitionKeyIndexes: [0],
      resultMetadata: text.startsWith("SELECT") ? METADATA : null,
    }
    this.#statements.set(id.toString("latin1"), statement)
    reply.prepared(statement)
  }
  execute(
    id: string,
    _resultMetadataId: string | null,
    options: { readonly skipMetadata: boolean },
    reply: Reply,
  ): void {
    const metadata = this.#statements.get(id)?.resultMetadata ?? null
    if (metadata === null) reply.void()
    else reply.rows(metadata, options.skipMetadata, false, null, 1, this.#row)
  }
  batch(_type: unknown, _entries: unknown, _options: unknown, reply: Reply): void {
    reply.void()
  }
}

const { values } = parseArgs({
  options: { port: { type: "string", default: "9142" }, seconds: { type: "string", default: "0" } },
})
const clock = new RealClock()
const server = createProtocolServer({
  monotonicMs: () => performance.now(),
  maxWaitMs: () => Infinity,
  handler: new CannedHandler(),
  atTurnEnd: (fn) => clock.atTurnEnd(fn),
  beforeWrite: () => {},
  reportBug: throwBug,
})
const listener = new RealByteListener()
const { port } = await listener.listen("127.0.0.1", Number(values.port), server.accept)
console.log(JSON.stringify({ port, pid: process.pid }))
process.once("SIGTERM", () => void listener.stop().then(() => process.exit()))
if (Number(values.seconds) > 0)
  setTimeout(() => void listener.stop().then(() => process.exit()), Number(values.seconds) * 1000)
