// Implements the `Client` that user-written workloads get. cassandra-driver needs real sockets and timers and so cannot
// run in a simulation; only its value types and its encoder are used.
import { inspect } from "node:util"
import driver from "cassandra-driver"
import type { Consistency } from "../../cql/errors.ts"
import type { WireType } from "../../cql/protocol/client-results.ts"
import type { ResponseFrame } from "../../cql/protocol/client-side.ts"
import { consistencyOf } from "../../node/faults/reply-rule.ts"
import type { Client, StatementFailure } from "../public-types.ts"
import { type ResponseText, responseText } from "./response-text.ts"
import type { CqlClient } from "./cql-client.ts"

interface DriverType {
  readonly code: number
  readonly info?: unknown
}
/** cassandra-driver exports this class at run time, but omits it from its type declarations. */
interface Encoder {
  encode(value: unknown, type: DriverType): Buffer | null
  decode(bytes: Buffer | null, type: DriverType): unknown
}

const { Encoder } = driver as unknown as { Encoder: new (version: number, options: object) => Encoder }
const ENCODER = new Encoder(4, { encoding: { copyBuffer: true, useBigIntAsLong: true, useBigIntAsVarint: true } })

interface Exchanger {
  exchange(
    text: string,
    consistency: Consistency,
    send?: (client: CqlClient) => Promise<ResponseFrame>,
  ): Promise<ResponseText>
  outcomeOf(error: string): StatementFailure["outcome"]
}

export class StatementError extends Error implements StatementFailure {
  override readonly name = "StatementError"
  readonly outcome: StatementFailure["outcome"]

  constructor(message: string, outcome: StatementFailure["outcome"]) {
    super(message)
    this.outcome = outcome
  }
}

/**
 * Returns a client that runs its statements one at a time through `exchange`. A statement with parameters is prepared
 * first. `outcomeOf` classifies an error response by its text.
 */
export function driverClient({ exchange, outcomeOf }: Exchanger): Client {
  let last: Promise<unknown> = Promise.resolve()
  return {
    async execute(statement, parameters = [], { consistency: level = "QUORUM" } = {}) {
      const consistency = consistencyOf(String(level))
      if (consistency === null) throw new StatementError(`unknown consistency level ${level}`, "invalid")
      const answered = last.then(() => {
        if (parameters.length === 0) return exchange(statement, consistency)
        const text = `${statement} ${inspect(parameters, { breakLength: Infinity, compact: true })}`
        return exchange(text, consistency, (client) => executeBound(client, statement, parameters, consistency))
      })
      last = answered.catch(() => undefined)
      const {
        kind,
        lines: [first = ""],
        columns = [],
        rows: values,
      } = await answered
      if (kind === "error") throw new StatementError(first, outcomeOf(first))
      const rows = values.map((row) =>
        Object.fromEntries(
          columns.map(({ name, type }, index) => [name, ENCODER.decode(row[index] ?? null, driverType(type))]),
        ),
      )
      return { rows, wasApplied: () => rows[0]?.["[applied]"] !== false }
    },
  }
}

async function executeBound(
  client: CqlClient,
  statement: string,
  parameters: readonly unknown[],
  consistency: Consistency,
): Promise<ResponseFrame> {
  const answer = await client.prepare(statement)
  const { prepared, columns = [] } = responseText(answer)
  if (prepared === null) return answer
  if (columns.length !== parameters.length) {
    throw new StatementError(`${columns.length} markers but ${parameters.length} parameters: ${statement}`, "invalid")
  }
  const values = columns.map(({ type }, index) => ENCODER.encode(parameters[index], driverType(type)))
  return client.execute(prepared.id, prepared.resultMetadataId, { consistency, values })
}

function driverType(type: WireType): DriverType {
  const code = driver.types.dataTypes[type.kind === "native" ? (type.name as "int") : type.kind]
  switch (type.kind) {
    case "native":
      return { code }
    case "custom":
      return { code, info: type.name }
    case "list":
    case "set":
      return { code, info: driverType(type.element) }
    case "map":
      return { code, info: [driverType(type.key), driverType(type.value)] }
    case "tuple":
      return { code, info: type.elements.map(driverType) }
    case "udt":
      return {
        code,
        info: {
          name: `${type.keyspace}.${type.name}`,
          fields: type.fields.map(({ name, type: field }) => ({ name, type: driverType(field) })),
        },
      }
  }
}
