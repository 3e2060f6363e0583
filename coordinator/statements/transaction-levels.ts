// Which reads run as transactions, and the consistency levels that transactions accept.
import { CONSISTENCY, type Consistency, InvalidRequestError, consistencyName } from "../../cql/errors.ts"
import type { ReadPlan } from "../../cql/plan.ts"
import { SelectPlan } from "../../cql/select/select-plan.ts"
import { isAtomicView } from "../../data/transactional.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { isSerial } from "../cluster/consistency.ts"

/** Every transaction needs a quorum of all data centres, so it cannot honour a level such as LOCAL_QUORUM. */
const READ_LEVELS: readonly Consistency[] = [CONSISTENCY.one, CONSISTENCY.quorum, CONSISTENCY.all, CONSISTENCY.serial]
const WRITE_LEVELS: readonly Consistency[] = [CONSISTENCY.any, ...READ_LEVELS]

/** Whether each page of the SELECT is a transaction. A serial scan is one, and is refused as such. */
export function readsInTransaction(plan: ReadPlan, level: Consistency, metadata: ClusterMetadata): boolean {
  const mode = plan.table.descriptor.transactionalMode
  if (mode === undefined)
    return isSerial(level) && plan.checkedAgainst === undefined && isAtomicView(plan.table, metadata.current().schema)
  if (!(plan instanceof SelectPlan) || plan.subscription !== undefined || plan.rewriting?.rejection) return false
  const { keys, usesIndex } = plan.definition.where
  return isSerial(level) || (mode === "full" && keys !== null && !usesIndex)
}

/** Returns the level at which a transaction runs for a client that asks for `level`. Throws InvalidRequestError. */
export function transactionLevel(level: Consistency, purpose: "read" | "write/commit"): Consistency {
  const supported = purpose === "read" ? READ_LEVELS : WRITE_LEVELS
  if (supported.includes(level)) return level === CONSISTENCY.all && purpose !== "read" ? level : CONSISTENCY.quorum
  throw new InvalidRequestError(
    `ConsistencyLevel ${consistencyName(level)} is unsupported with Accord for ${purpose}, supported are [${supported.map(consistencyName).join(", ")}]`,
  )
}
