// Handles the requests of the Traffic panel. A cluster has one history and at most one workload, which all pages share.
import { CONSISTENCY } from "../../../cql/errors.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import { ControlError, type RouteContext, done } from "../control/route.ts"
import { checkLogin } from "./login.ts"
import { createSampleSchema, prepareSampleRequests } from "./sample-schema.ts"
import { SampleWorkload } from "./sample-workload.ts"
import { TrafficHistory } from "./traffic-history.ts"
import type { TrafficReport } from "./traffic-types.ts"
import { withUserConnection } from "./user-connection.ts"

interface TrafficState {
  readonly history: TrafficHistory
  running: { readonly workload: SampleWorkload; readonly level: string } | null
  isStarting: boolean
}

const LEVELS = new Map<unknown, number>([
  ["ONE", CONSISTENCY.one],
  ["QUORUM", CONSISTENCY.quorum],
  ["ALL", CONSISTENCY.all],
])
const states = new WeakMap<LocalCluster, TrafficState>()

export function report({ cluster, url }: RouteContext): TrafficReport {
  const { history, running } = stateOf(cluster)
  return { samples: history.after(Number(url.searchParams.get("after"))), workload: running?.level ?? null }
}

export async function startWorkload(context: RouteContext): Promise<object> {
  const { cluster, body } = context
  const level = (body as { consistency?: unknown } | null | undefined)?.consistency
  const consistency = LEVELS.get(level)
  if (consistency === undefined) throw new ControlError(400, "consistency must be ONE, QUORUM or ALL")
  const state = stateOf(cluster)
  if (state.isStarting || state.running !== null) throw new Error("the sample workload is already running")
  const onEnd = (reason: string): void => {
    state.running = null
    context.events.add(null, `sample workload stopped: ${reason}`)
  }
  state.isStarting = true
  await withUserConnection(context, undefined, async (connection) => {
    await createSampleSchema(connection, cluster.nodes.length)
    const nextRequest = await prepareSampleRequests(connection)
    const options = { cluster, connectionOptions: connection.options, consistency, nextRequest, onEnd }
    state.running = { workload: new SampleWorkload(options), level: String(level) }
  }).finally(() => (state.isStarting = false))
  return done(context, `sample workload started at ${String(level)}`)
}

export async function stopWorkload(context: RouteContext): Promise<object> {
  const state = stateOf(context.cluster)
  // Checking a login needs a working node, so skip the check on a cluster without logins.
  if (state.running?.workload.hasLogin === true) await checkLogin(context)
  if (state.running === null) return { done: "the sample workload is not running" }
  state.running.workload.stop()
  state.running = null
  return done(context, "sample workload stopped")
}

function stateOf(cluster: LocalCluster): TrafficState {
  const state = states.get(cluster) ?? { history: new TrafficHistory(cluster), running: null, isStarting: false }
  states.set(cluster, state)
  return state
}
