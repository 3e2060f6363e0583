// Resolves the names in faults and commands. A name is a node's, such as node2, or a data centre's, which stands for
// the nodes that are in the data centre when the name is resolved.

export interface NamedNode {
  readonly name: string
  readonly dataCenter: string
}

/** True if `name` is the node's own name or that of its data centre. */
export function isNamed(node: NamedNode, name: string): boolean {
  return name === node.name || name === node.dataCenter
}

export function dataCentersOf(nodes: readonly NamedNode[]): string[] {
  return [...new Set(nodes.map(({ dataCenter }) => dataCenter))]
}

/** Returns the names of the nodes, and then those of their data centres. */
export function allNames(nodes: readonly NamedNode[]): string[] {
  return [...nodes.map(({ name }) => name), ...dataCentersOf(nodes)]
}

/** Returns the nodes that `name` stands for. If there are none, throws `errorOf` a message that lists the names. */
export function nodesNamed<Node extends NamedNode>(
  nodes: readonly Node[],
  name: string,
  errorOf: (message: string) => Error = Error,
): Node[] {
  const found = nodes.filter((node) => isNamed(node, name))
  if (found.length > 0) return found
  const dataCenters = /^node\d+$/.test(name) ? "" : `, and the data centres are ${dataCentersOf(nodes).join(", ")}`
  throw errorOf(`there is no ${name}; the nodes are ${nodes.map((node) => node.name).join(", ")}${dataCenters}`)
}
