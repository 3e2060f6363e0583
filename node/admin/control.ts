// A control is an operation of the admin port that reaches into the parts of a running node. What it changes about the node alone
// holds until the node is started again.
import type { TableSchema } from "../../data/schema.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import { OperationError, UsageError } from "./member-operations.ts"
import { type Answer, chosenTables } from "./operations.ts"
import type { NodeParts } from "../wiring/wire-node.ts"

/** Throws OperationError or UsageError. `body`: of the request. */
export type Control = (
  node: NodeParts,
  parameters: URLSearchParams,
  body: Buffer,
) => Answer | void | Promise<Answer | void>
export type Controls = Readonly<Record<string, Control>>

/** Throws UsageError. */
export function wholeNumber(parameters: URLSearchParams, name: string, least = 0, most = 2 ** 31 - 1): number {
  const text = parameters.get(name) ?? ""
  if (!/^\d+$/.test(text) || Number(text) < least || Number(text) > most) {
    throw new UsageError(`${name}: "${text}" is no whole number from ${least} to ${most}`)
  }
  return Number(text)
}

/** By the parameters `keyspace` and `table`. */
export function tablesOf({ metadata }: NodeParts, parameters: URLSearchParams): TableSchema[] {
  return chosenTables({ schema: () => metadata.current().schema }, parameters)
}

export function tableOf(node: NodeParts, parameters: URLSearchParams): TableSchema {
  const [table] = parameters.has("keyspace") && parameters.has("table") ? tablesOf(node, parameters) : []
  if (table === undefined) throw new UsageError("a keyspace and a table are required")
  return table
}

/** REQUIRES: the node has a store with files. */
export function storageOf({ store }: NodeParts): StoreOperations {
  return store.operations as StoreOperations
}

/** For controls that read or write all data and roles. Where clients need passwords, being on the node's machine is not enough for that. */
export function withAllData(controls: Controls): Controls {
  const guarded =
    (control: Control): Control =>
    (node, ...request) => {
      const { security } = node.config
      if (security?.hasLogins === true && security.adminToken === null) {
        throw new OperationError("Where clients log in, backups take a token: start the nodes with --admin-token-file")
      }
      return control(node, ...request)
    }
  return Object.fromEntries(Object.entries(controls).map(([verb, control]) => [verb, guarded(control)]))
}
