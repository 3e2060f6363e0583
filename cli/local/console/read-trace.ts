// Reads a trace from system_traces, and puts the events of all nodes on one time axis.
import { setTimeout as sleep } from "node:timers/promises"
import { formatInet } from "../../../data/types/inet.ts"
import { timeuuidMicros } from "../../../data/types/uuids.ts"
import { formatEndpoint } from "../../../runtime/endpoint.ts"
import type { Connection } from "../../client/connection.ts"
import type { Row } from "../../client/response.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { textField } from "./body-fields.ts"
import type { TraceEvent, TraceResponse } from "./query-responses.ts"
import { withUserConnection } from "./user-connection.ts"

const MAX_EVENTS = 500
const WAIT_MS = 10_000
const POLL_MS = 100
const SELECT_EVENTS = `SELECT event_id, activity, source, source_port, source_elapsed FROM system_traces.events
  WHERE session_id = ? LIMIT ${MAX_EVENTS + 1}`

/** Names the node at an internode endpoint, and gives the injected skew of its clock. */
type Identify = (address: string, port: number) => { readonly name: string; readonly skewMs: number } | undefined

export function readTrace(context: RouteContext): Promise<TraceResponse> {
  const { nodes, faults } = context.cluster
  const identify: Identify = (address, port) => {
    const node = nodes.find((each) => each.address === address && each.listenPort === port)
    return node && { name: node.name, skewMs: faults.of(node)?.clock.wallMs ?? 0 }
  }
  return withUserConnection(context, textField(context.body, "node"), (connection) =>
    queryTrace(connection, context.body, identify),
  )
}

export async function queryTrace(connection: Connection, body: unknown, identify?: Identify): Promise<TraceResponse> {
  const id = Buffer.from(textField(body, "traceId"), "hex")
  if (id.length !== 16) throw new ControlError(400, "traceId: expected 32 hexadecimal digits")
  const coordinator = textField(body, "node")
  const durationMicros = await waitForDuration(connection, id)
  const { rows } = await connection.query(SELECT_EVENTS, { values: [id] })
  const events = rows.slice(0, MAX_EVENTS).map((row) => eventOf(row, identify))
  const first = events.find(({ node }) => node === coordinator) ?? events[0]
  const startMicros = first === undefined ? 0 : first.atMicros - first.elapsedMicros
  const addresses = new Map(events.map(({ node, address }) => [node, address]))
  const shifts = new Map(
    [...addresses].map(([name, address]) => [name, clockShift(events, coordinator, name, address)]),
  )
  return {
    durationMicros,
    isCut: rows.length > MAX_EVENTS,
    events: events
      .map(({ node, activity, atMicros }) => ({
        node,
        activity,
        atMicros: Math.max(0, atMicros + (shifts.get(node) ?? 0) - startMicros),
      }))
      .toSorted((a, b) => a.atMicros - b.atMicros),
  }
}

/** The coordinator writes a trace in the background, and its duration last. */
async function waitForDuration(connection: Connection, id: Buffer): Promise<number> {
  for (const deadlineMs = performance.now() + WAIT_MS; performance.now() < deadlineMs; await sleep(POLL_MS)) {
    const { rows } = await connection.query("SELECT duration FROM system_traces.sessions WHERE session_id = ?", {
      values: [id],
    })
    const durationMicros = rows[0]?.[0]?.readInt32BE(0)
    if (durationMicros !== undefined) return durationMicros
  }
  throw new ControlError(409, `it was not stored within ${WAIT_MS / 1000} seconds`)
}

/**
 * Even without injected skew, the processes' clocks differ by up to a millisecond, which is longer than a message takes.
 * Returns the smallest correction that puts a replica's first exchange with the coordinator in causal order.
 */
function clockShift(events: readonly TraceEvent[], coordinator: string, name: string, address: string): number {
  const timeOf = (node: string, text: string): number | undefined =>
    events.find((event) => event.node === node && `${event.activity} `.includes(text))?.atMicros
  const [sent, arrived] = [timeOf(coordinator, `message to /${address} `), timeOf(name, "")]
  if (name === coordinator || sent === undefined || arrived === undefined) return 0
  const responded = timeOf(name, "Enqueuing response") ?? arrived
  const received = timeOf(coordinator, `_RSP message received from /${address} `) ?? Infinity
  return Math.max(sent + 1 - arrived, Math.min(0, received - 1 - responded))
}

function eventOf(
  [id, activity, source, sourcePort, elapsed]: Row,
  identify?: Identify,
): TraceEvent & { readonly elapsedMicros: number; readonly address: string } {
  const [address, port] = [source ? formatInet(source) : "unknown", sourcePort?.readInt32BE(0) ?? 0]
  const { name, skewMs } = identify?.(address, port) ?? { name: formatEndpoint(address, port), skewMs: 0 }
  return {
    node: name,
    address,
    activity: activity?.toString() ?? "",
    atMicros: timeuuidMicros(id as Buffer) - skewMs * 1000,
    elapsedMicros: elapsed?.readInt32BE(0) ?? 0,
  }
}
