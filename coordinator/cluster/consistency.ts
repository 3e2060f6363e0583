// Consistency levels: how many acknowledgements each level requires, and from which replicas. As in Cassandra's
// ConsistencyLevel, the counts come from the keyspace's configured replication factor and not from the number of nodes,
// so a keyspace with factor 3 cannot reach QUORUM on a single node.
//
// SERIAL and LOCAL_SERIAL reads count as quorum reads. They must see every completed conditional update, and such an
// update is written to a quorum.
import { CONSISTENCY, type Consistency, InvalidRequestError, consistencyName } from "../../cql/errors.ts"
import { type Replication, factorOf } from "./replication.ts"

export const SERIAL_PARTITIONS = "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition at a time"

/** Acknowledgements a request at this level needs, without pending replicas. */
export function blockFor(consistency: Consistency, replication: Replication, dataCenter: string): number {
  switch (consistency) {
    case CONSISTENCY.any:
    case CONSISTENCY.one:
    case CONSISTENCY.localOne:
      return 1
    case CONSISTENCY.two:
      return 2
    case CONSISTENCY.three:
      return 3
    case CONSISTENCY.quorum:
    case CONSISTENCY.serial:
      return quorum(replication.factor)
    case CONSISTENCY.all:
      return replication.factor
    case CONSISTENCY.localQuorum:
    case CONSISTENCY.localSerial:
      return quorum(factorOf(replication, dataCenter))
    case CONSISTENCY.eachQuorum: {
      if (replication.kind !== "networkTopology") return quorum(replication.factor)
      let sum = 0
      for (const factor of replication.dataCenters.values()) sum += quorum(factor)
      return sum
    }
  }
}

export function quorum(factor: number): number {
  return (factor >>> 1) + 1
}

/** The acknowledgements that EACH_QUORUM requires from each data centre. */
export function quorumsByDataCenter(replication: Replication): Map<string, number> {
  return new Map([...replication.dataCenters].map(([dataCenter, factor]) => [dataCenter, quorum(factor)]))
}

/** Whether only replicas in the coordinator's own data centre count towards the level. */
export function isDataCenterLocal(consistency: Consistency): boolean {
  return (
    consistency === CONSISTENCY.localOne ||
    consistency === CONSISTENCY.localQuorum ||
    consistency === CONSISTENCY.localSerial
  )
}

/** True when every data centre needs a quorum of its own. */
export function isEachQuorum(consistency: Consistency, replication: Replication): boolean {
  return consistency === CONSISTENCY.eachQuorum && replication.kind === "networkTopology"
}

/** Throws InvalidRequestError, with Cassandra's message, if the level is not valid for reads. */
export function validateForRead(consistency: Consistency): void {
  if (consistency === CONSISTENCY.any)
    throw new InvalidRequestError("ANY ConsistencyLevel is only supported for writes")
}

/** Throws InvalidRequestError, with Cassandra's message, if the level is not valid for unconditional writes. */
export function validateForWrite(consistency: Consistency): void {
  if (consistency === CONSISTENCY.serial || consistency === CONSISTENCY.localSerial) {
    throw new InvalidRequestError("You must use conditional updates for serializable writes")
  }
}

export function isSerial(consistency: Consistency): boolean {
  return consistency === CONSISTENCY.serial || consistency === CONSISTENCY.localSerial
}

/** Throws InvalidRequestError, with Cassandra's message, if the level is not valid for counter updates. */
export function validateForCounters(consistency: Consistency, table: string): void {
  if (consistency === CONSISTENCY.any)
    throw new InvalidRequestError(`Consistency level ANY is not yet supported for counter table ${table}`)
  if (isSerial(consistency)) throw new InvalidRequestError("Counter operations are inherently non-serializable")
}

/**
 * Validates the serial consistency level of a conditional update. Throws InvalidRequestError with Cassandra's message.
 */
export function validateForCas(consistency: Consistency): void {
  if (!isSerial(consistency))
    throw new InvalidRequestError("Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL")
}

/**
 * Validates the commit consistency level of a conditional update. Throws InvalidRequestError with Cassandra's message.
 */
export function validateForCasCommit(consistency: Consistency): void {
  if (!isSerial(consistency)) return
  throw new InvalidRequestError(
    `${consistencyName(consistency)} is not supported as conditional update commit consistency. Use ANY if you mean "make sure it is accepted but I don't care how many replicas commit it for non-SERIAL reads"`,
  )
}

/** How many replicas may lack a write that a quorum has acknowledged. */
export function outsideQuorum(factor: number): number {
  return Math.max(0, factor - quorum(factor))
}

/**
 * Whether a quorum under the `next` replication could miss a write that a quorum acknowledged under the `former` one.
 * This can happen even if the range keeps the same replicas, when there are fewer nodes than the former factor.
 * `dataCenters` holds the data centre of each replica of the range.
 */
export function weakensQuorums(former: Replication, next: Replication, dataCenters: readonly string[]): boolean {
  const weakens = (replicas: number, from: number, to: number): boolean =>
    Math.min(replicas - 1, outsideQuorum(from)) > outsideQuorum(to)
  return (
    next.shrinksCentre === true ||
    weakens(dataCenters.length, former.factor, next.factor) ||
    [...next.dataCenters].some(([name, factor]) =>
      weakens(dataCenters.filter((one) => one === name).length, former.dataCenters.get(name) ?? 0, factor),
    )
  )
}
