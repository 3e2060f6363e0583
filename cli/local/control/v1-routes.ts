// The public control API. openapi.ts describes these routes.
import type { ListedFault } from "../../../node/faults/cluster-faults.ts"
import { dataCentersOf } from "../../../node/faults/node-names.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { describeCluster, healCluster, resetCluster, snapshotCluster } from "./cluster-actions.ts"
import { addedText } from "./fault-actions.ts"
import { bootstrapNode, commandNode, findNode, reportNode } from "./node-actions.ts"
import { ControlError, type Route, done } from "./route.ts"
import { expectNoFields, faultArgs, healSelection, snapshotName, wholeNumber } from "./v1-input.ts"

export const V1_ROUTES: readonly Route[] = [
  { method: "GET", path: "/v1/openapi.json", handle: async () => (await import("./openapi.ts")).OPENAPI },
  { method: "GET", path: "/v1/cluster", handle: describeCluster },
  {
    method: "GET",
    path: "/v1/nodes",
    handle: async ({ cluster }) => ({ nodes: await Promise.all(cluster.nodes.map(describeNode)) }),
  },
  {
    method: "POST",
    path: "/v1/nodes",
    async handle(context) {
      expectNoFields(context.body)
      const node = context.cluster.add()
      done(context, await bootstrapNode(node))
      return describeNode(node)
    },
  },
  {
    method: "GET",
    path: "/v1/nodes/{node}",
    handle: ({ cluster, parameters }) => describeNode(findNode(cluster, parameters["node"] as string)),
  },
  {
    method: "POST",
    path: "/v1/nodes/{node}/{action}",
    async handle(context) {
      expectNoFields(context.body)
      return done(context, await commandNode(context, context.parameters["action"] as string))
    },
  },
  {
    method: "GET",
    path: "/v1/faults",
    handle: async ({ cluster }) => ({ faults: cluster.faults.list.map(describeFault) }),
  },
  {
    method: "POST",
    path: "/v1/faults",
    async handle(context) {
      const fault = await context.cluster.faults.add(faultArgs(context.body))
      const message = done(context, addedText(fault))
      return { ...describeFault(fault), ...(fault.fault.kind === "file" && message) }
    },
  },
  {
    method: "DELETE",
    path: "/v1/faults/{id}",
    async handle(context) {
      const id = wholeNumber("the fault id", context.parameters["id"] as string)
      if (!context.cluster.faults.list.some(({ number }) => number === id))
        throw new ControlError(404, `there is no active fault ${id}`)
      return done(context, await healCluster(context.cluster, [id], []))
    },
  },
  {
    method: "POST",
    path: "/v1/heal",
    async handle(context) {
      const { cluster, body } = context
      const { faults, nodes } = healSelection(dataCentersOf(cluster.nodes), body) ?? {
        faults: cluster.faults.list.map(({ number }) => number),
        nodes: cluster.nodes.map(({ name }) => name),
      }
      return done(context, await healCluster(cluster, faults, nodes))
    },
  },
  {
    method: "POST",
    path: "/v1/reset",
    async handle(context) {
      expectNoFields(context.body)
      return done(context, await resetCluster(context.cluster))
    },
  },
  {
    method: "GET",
    path: "/v1/snapshots",
    async handle({ directory }) {
      const { snapshotsOf } = await import("../cluster-copies.ts")
      return { snapshots: snapshotsOf(directory).map((name) => ({ name })) }
    },
  },
  {
    method: "POST",
    path: "/v1/snapshots",
    handle: async (context) => done(context, await snapshotCluster(context, await snapshotName(context.body))),
  },
  {
    method: "GET",
    path: "/v1/events",
    handle: async ({ events, url }) => ({
      events: events.after(wholeNumber("after", url.searchParams.get("after") ?? "0")),
    }),
  },
]

async function describeNode(node: LocalNode): Promise<object> {
  return { ...(await reportNode(node)), adminPort: node.adminPort }
}

function describeFault({ number, words }: ListedFault): object {
  return { id: number, command: words }
}
