// The routes that `belvedere cluster`, `belvedere fault` and the console use beside those under /v1/.
//
//   GET  /logs?after=N        {"lines": [JournalLine, …]} after line N; waits for a line if there is none
//   GET  /watch?after=N       a ClusterWatch (cluster-watch.ts), with the events after line N
//   GET  /copies?table=&key=  {"copies": [FoundKey, …]}
//   POST /heal                the body lists fault numbers as strings, or is [] for all. Unlike /v1/heal, it starts no node
//
// A POST responds with {"done": "…"} when the operation has finished.
import { type ClusterWatch, watchCluster } from "../cluster-watch.ts"
import { clusterCommandText } from "../command-text.ts"
import { argumentList, faultsOf, heal } from "./fault-actions.ts"
import { type Route, done } from "./route.ts"

const LOG_WAIT_MS = 5000

export const UNVERSIONED_ROUTES: readonly Route[] = [
  {
    method: "POST",
    path: "/heal",
    handle: async (context) => done(context, await heal(context.cluster, argumentList(context.body))),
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
    async handle({ cluster, directory, events, url }): Promise<ClusterWatch> {
      const watch = await watchCluster(cluster)
      const names = watch.nodes.map(({ name }) => name).join(" ")
      return {
        ...watch,
        faults: faultsOf(cluster),
        commands: {
          start: clusterCommandText(`start ${names}`, directory),
          resume: clusterCommandText("heal", directory, "fault"),
        },
        events: events.after(Number(url.searchParams.get("after") ?? 0)),
      }
    },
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
