// Drains and stops a node. A stop finishes the clients' requests and disconnects them, closes the links, and flushes. A node
// that is killed instead loses no acknowledged writes either.
//
// INVARIANT: the node reports DRAINED only once its commit log may be removed.
import { resultWithin } from "../../runtime/clock.ts"
import { stateOf } from "../members/member-state.ts"
import type { NodeParts } from "./wire-node.ts"

const LIFT_FENCES_MS = 3000
/** Below the 30 seconds after which `--nodes` kills a node. */
const FLUSH_TIMEOUT_MS = 20_000

/**
 * Implements `nodetool drain`. It finishes the clients' requests and disconnects them, stops heartbeats so that peers
 * mark this node as down, and refuses writes, for which they store hints. It then flushes all memtables, so that the
 * next start does not need the commit log. The node still follows the metadata, and sends its hints and view updates.
 * Resolves with false if another call drained the node. A drain that has failed can be repeated.
 */
export async function drainNode(parts: NodeParts): Promise<boolean> {
  if (parts.drain === "done") return false
  if (parts.drain !== undefined) return parts.drain.then(() => false)
  try {
    await (parts.drain = runDrain(parts))
  } finally {
    parts.drain = undefined
  }
  parts.drain = "done"
  return true
}

async function runDrain(parts: NodeParts): Promise<void> {
  parts.isDrained = true
  parts.log.info("DRAINING: starting drain process")
  parts.isReady = false
  parts.isBinaryOpen = false
  await parts.protocol.drain()
  await parts.ports.listener.stop()
  // Until then, peers may choose this node for a batch log or as a counter leader, where a refusal fails the request.
  await parts.heartbeats.withdraw()
  await parts.store.drain()
  parts.log.info("DRAINED")
}

/** Returns the node's operation mode as Cassandra names it, such as NORMAL or JOINING. */
export function modeOf({ self, metadata, drain, isDrained, isReady }: NodeParts): string {
  const node = metadata.current().nodes.get(self)
  if (node === undefined) return "DECOMMISSIONED"
  const state = stateOf(node)
  if (isDrained) return drain === "done" ? "DRAINED" : "DRAINING"
  return state === "normal" && !isReady ? "STARTING" : state.toUpperCase()
}

export async function stopNode(parts: NodeParts): Promise<void> {
  const { ports, log } = parts
  log.info("Stop listening for CQL clients")
  parts.isReady = false
  parts.isBinaryOpen = false
  parts.isStopped = true
  // An update that the rate limit still delays at the end would wait for the next start.
  parts.views.hurry()
  await parts.protocol.drain()
  // A client that is slow to close must not delay the sync of the commit log.
  const disconnected = ports.listener.stop()
  // The drain does not wait for a conversion whose client has disconnected.
  const { runs } = parts.conversions
  if (runs.size > 0) await resultWithin(ports.clock, LIFT_FENCES_MS, Promise.all(runs.values()), null)
  parts.executor.stop()
  parts.transactions.stop()
  parts.conversions.fences.stop()
  parts.conversions.calls.stop()
  parts.ticker.stop()
  parts.staleDataWatch?.stop()
  parts.mover.stop()
  parts.damage.stop()
  parts.scrubber.stop()
  parts.dirtyWork.stop()
  parts.bucketCloser.stop()
  parts.stages.stop()
  parts.viewJobs.stop()
  parts.viewPressure.stop()
  parts.viewStalls.stop()
  parts.cacheWarmer.stop()
  parts.omittedRows.stop()
  parts.repairSchedule?.stop()
  parts.repairs.stop()
  parts.repairRecords.stop()
  parts.views.stop()
  parts.totals.stop()
  parts.hints.stop()
  parts.diskAge.stop()
  parts.heartbeats.stop()
  parts.metadata.stop()
  parts.coordinator.stop()
  await parts.network.stop()
  await parts.changes.close()
  const failure = await drainStore(parts)
  await parts.store.close()
  await parts.viewCheckpoint.save()
  await Promise.all([ports.jobs.stop(), ports.passwordJobs.stop()])
  ports.audit?.close()
  await disconnected
  parts.lock.release()
  if (failure === null) log.info("DRAINED")
  else log.warn(`STOPPED: keep the commit log, because the flush did not finish: ${failure}`)
}

/** Resolves with null if the store is drained, and otherwise with the reason. */
async function drainStore({ ports, store, failures, drain }: NodeParts): Promise<string | null> {
  if (drain === "done") return null
  if (failures.stoppedBy !== null) return failures.stoppedBy
  const drained = store.drain("closing").then(() => null, String)
  return resultWithin(ports.clock, FLUSH_TIMEOUT_MS, drained, `it took more than ${FLUSH_TIMEOUT_MS / 1000} s`)
}
