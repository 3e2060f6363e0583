// Refuses the definitions and options that a chain of views cannot honour.
import type { KeyspaceDescriptor, TableDescriptor } from "../../../data/schema.ts"
import { upstreamOf } from "../../../data/stages.ts"
import { maintenanceOf } from "../../../data/view-maintenance.ts"
import { ConfigurationError, InvalidRequestError } from "../../errors.ts"
import { nodesIn, parseExpression } from "../../terms/expression-tree.ts"
import { stagedCellAttribute } from "../../expressions/selectable-cells.ts"
import { tableWithId } from "./dependencies.ts"

/** Bounds the delay of a chain, and the depth to which code follows it. */
const MAX_STAGES = 100

/** Throws InvalidRequestError. */
export function checkStagedDefinition(keyspace: KeyspaceDescriptor, table: TableDescriptor): void {
  if (table.view?.isStaged !== true) return
  const { selectors = [], having = [] } = table.view.groups ?? {}
  for (const node of selectors.concat(having).flatMap((text) => nodesIn(parseExpression(text))))
    if (node.kind === "cellAttribute") throw stagedCellAttribute(node)
  const upstream = upstreamOf(table, (id) => tableWithId(keyspace, id))
  if (upstream.filter(({ stage }) => stage !== undefined).length > MAX_STAGES)
    throw new InvalidRequestError(
      `A materialized view cannot depend on more than ${MAX_STAGES} stages: select from a view earlier in the chain`,
    )
}

/** Checks the options of a new or altered view. Throws ConfigurationError. */
export function checkStageOptions(table: TableDescriptor): void {
  if (table.view?.isStaged !== true) return
  const refuse = (reason: string): never => {
    throw new ConfigurationError(`Materialized view ${table.name} is updated in stages, so ${reason}`)
  }
  const { isSynchronous, rewritesQueries } = maintenanceOf(table)
  if (isSynchronous)
    refuse("it cannot have REFRESH ON COMMIT or synchronous_updates: omit that, and use WAIT FOR VIEW after writing")
  if (rewritesQueries === true) refuse("query_rewrite is not supported: name the view in the query")
}
