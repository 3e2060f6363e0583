// Lists the range movement in progress, and the removals that wait for their turn.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Move } from "../../coordinator/cluster/move.ts"
import { isLost } from "../../coordinator/cluster/moves.ts"
import { awaitedNodes } from "../../coordinator/moves/move-ranges.ts"
import type { Responses } from "../../coordinator/views/state/broadcast.ts"
import type { NodeOperations } from "./local-operations.ts"
import { type Cancellation, FINISHED, type ListedOperation, combined, nodeName, rowOf } from "./operation.ts"

export const MOVE_NAMES: Readonly<Record<Move["kind"], string>> = {
  join: "bootstrap",
  replace: "replacement",
  leave: "decommission",
  remove: "removal",
  tokens: "move",
  replication: "replication change",
}

const STEPS: Readonly<Record<Move["step"], string>> = {
  copy: "streaming",
  switch: "switching reads",
  revert: "switching reads back",
  clean: "cleaning up",
}

const EFFECTS: Readonly<Record<Move["kind"], string>> = {
  join: "The former replicas keep their ranges. Empty the new node's data directory before it joins again",
  replace: "The dead node must still be replaced or removed. Empty the new node's data directory before it tries again",
  leave: "The node keeps its ranges",
  remove: "The dead node cannot return, and must still be replaced or removed",
  tokens: "The node keeps its former tokens",
  replication: "The keyspace gets its former replication back",
}

export function movement(
  snapshot: Snapshot,
  reports: Responses<NodeOperations>,
  failures: ReadonlyMap<number, string>,
): ListedOperation[] {
  const { move } = snapshot
  if (move === null) return []
  const name = (node: number): string => nodeName(snapshot, node)
  const tasks = new Map([...reports].map(([node, each]) => [node, each?.move?.epoch === move.epoch ? each.move : null]))
  const parts = (awaitedNodes(snapshot) ?? []).map((node) =>
    move.done.includes(node) ? FINISHED : (tasks.get(node)?.progress ?? null),
  )
  const row = rowOf({
    kind: MOVE_NAMES[move.kind].replace(" ", "_"),
    key: move.epoch,
    node: move.node === 0 ? null : name(move.node),
    subject: { keyspace: (move.kind === "replication" && [...snapshot.formerReplications.keys()].join()) || null },
    detail: STEPS[move.step] + (move.companions ? `, together with ${move.companions.map(name).join(", ")}` : ""),
    state: isUndone(move) ? "cancelling" : null,
    progress: move.step === "copy" ? combined(parts) : null,
    waitsFor: [
      move.awaitsJoiners === true ? "the new nodes to start" : null,
      ...[...tasks.values()].flatMap((task) => task?.down ?? []).map((node) => `${name(node)}, which is down`),
      ...[...failures].map(([node, reason]) => (isLost(snapshot, node) ? null : `${name(node)}: ${reason}`)),
    ],
    cancellation: cancellationOf(move),
  })
  return [{ row, target: { move: move.epoch } }]
}

/** The metadata does not tell two requests for the same removal apart, so only the node's name can cancel one. */
export function queuedRemovals(snapshot: Snapshot): ListedOperation[] {
  return [...snapshot.nodes.values()]
    .filter(({ lost, state }) => lost === "remove" && state === "normal")
    .map(({ node, hostId }) => ({
      row: rowOf({
        kind: "queued_removal",
        key: node,
        node: nodeName(snapshot, node),
        waitsFor: [snapshot.move === null ? "the metadata leader" : `the ${MOVE_NAMES[snapshot.move.kind]}`],
        cancellation: { refusal: `It has not begun: withdraw it with nodetool removenode abort ${hostId}` },
      }),
    }))
}

function isUndone({ isAborted, step }: Move): boolean {
  return isAborted === true || step === "revert"
}

function cancellationOf(move: Move): Cancellation {
  if (move.step === "copy" || isUndone(move)) return { effect: EFFECTS[move.kind] }
  return { refusal: "It is too late, because streaming has ended: let it finish, then reverse it if needed" }
}
