// Adds and removes nodes for the console, one at a time.
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import { addNode, commandNode } from "../control/node-actions.ts"
import { type RouteContext, done } from "../control/route.ts"
import { requireSuperuser } from "./login.ts"

/** Each node is a process, so a page must not be able to add any number of them. */
const MAX_NODES = 9
const changing = new WeakSet<LocalCluster>()

export function add(context: RouteContext): Promise<object> {
  return change(context, () => {
    if (context.cluster.nodes.length >= MAX_NODES)
      throw new Error(`the console adds up to ${MAX_NODES} nodes: \`belvedere cluster add\` adds more`)
    return addNode(context.cluster)
  })
}

export function remove(context: RouteContext): Promise<object> {
  return change(context, () => commandNode(context, "remove"))
}

async function change(context: RouteContext, action: () => Promise<string>): Promise<object> {
  await requireSuperuser(context, "add or remove nodes")
  if (changing.has(context.cluster)) throw new Error("a node is still being added or removed")
  changing.add(context.cluster)
  try {
    return done(context, await action())
  } finally {
    changing.delete(context.cluster)
  }
}
