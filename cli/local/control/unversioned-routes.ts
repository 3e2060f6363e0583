// The routes that `belvedere cluster`, `belvedere fault` and the console use.
//
//   GET  /nodes               {"nodes": [NodeReport, …]}
//   POST /nodes               adds a node
//   POST /nodes/node2/VERB    start, stop, kill, restart, replace, pause, resume or remove
//                             start and restart accept ?on-stale-data=replace or keep, for that start only
//   POST /reset               restarts all nodes without data
//   POST /snapshots/NAME      takes a snapshot (cluster-copies.ts)
//   GET  /logs?after=N        {"lines": [JournalLine, …]} after line N; waits for a line if there is none
//   GET  /watch?after=N       a ClusterWatch (cluster-watch.ts), with the events after line N
//   GET  /copies?table=&key=  {"copies": [FoundKey, …]}
//   GET  /faults              {"faults": [FaultReport, …]}
//   POST /faults              the body is a list of arguments (faults/fault-parser.ts), ["heal"] or ["heal", "3"]
//
// A POST responds with {"done": "…"} when the operation has finished.
import { watchCluster } from "../cluster-watch.ts"
import { resetCluster, snapshotCluster } from "./cluster-actions.ts"
import { changeFaults, faultsOf } from "./fault-actions.ts"
import { addNode, commandNode, reportNode } from "./node-actions.ts"
import { type Route, done } from "./route.ts"

const LOG_WAIT_MS = 5000

export const UNVERSIONED_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "/nodes",
    handle: async ({ cluster }) => ({ nodes: await Promise.all(cluster.nodes.map(reportNode)) }),
  },
  {
    method: "POST",
    path: "/nodes",
    ignoresBody: true,
    handle: async (context) => done(context, await addNode(context.cluster)),
  },
  {
    method: "POST",
    path: "/nodes/{node}/{verb}",
    ignoresBody: true,
    handle: async (context) => done(context, await commandNode(context, context.parameters["verb"] as string)),
  },
  { method: "GET", path: "/faults", handle: async ({ cluster }) => ({ faults: faultsOf(cluster) }) },
  {
    method: "POST",
    path: "/faults",
    handle: async (context) => done(context, await changeFaults(context.cluster, context.body)),
  },
  {
    method: "POST",
    path: "/reset",
    ignoresBody: true,
    handle: async (context) => done(context, await resetCluster(context.cluster)),
  },
  {
    method: "POST",
    path: "/snapshots/{name}",
    ignoresBody: true,
    handle: async (context) => done(context, await snapshotCluster(context, context.parameters["name"] as string)),
  },
  {
    method: "GET",
    path: "/logs",
    handle: async ({ logs, url }) => ({
      lines: await logs.next(Number(url.searchParams.get("after") ?? 0), LOG_WAIT_MS),
    }),
  },
  {
    method: "GET",
    path: "/watch",
    handle: async ({ cluster, events, url }) => ({
      ...(await watchCluster(cluster)),
      faults: faultsOf(cluster),
      events: events.after(Number(url.searchParams.get("after") ?? 0)),
    }),
  },
  {
    method: "GET",
    path: "/copies",
    async handle(context) {
      const { findReplicas } = await import("../console/find-replicas.ts")
      const query = context.url.searchParams
      return { copies: await findReplicas(context, query.get("table") ?? "", query.get("key") ?? "") }
    },
  },
]
