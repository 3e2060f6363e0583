// Lets a command wait for the range movement in progress. The wait fails with an explanation if the movement is stuck
// or takes too long.
import type { ClusterMetadata, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Move } from "../../coordinator/cluster/move.ts"
import { isLost, subjectsOf } from "../../coordinator/cluster/moves.ts"
import { isTrueOfQuorums } from "../../coordinator/moves/move-ranges.ts"
import type { Mover } from "../../coordinator/moves/mover.ts"
import { excusedNodes } from "../../coordinator/moves/uninvolved-nodes.ts"
import type { Clock } from "../../runtime/clock.ts"
import { OperationError } from "./operation-error.ts"
import { MOVE_NAMES } from "../operations/movements.ts"
import { nodeName } from "../../coordinator/cluster/node-names.ts"

/** How long a movement may be stuck before the wait fails. This is longer than a typical node restart. */
const STUCK_TIMEOUT_MS = 30_000
const POLL_MS = 100

export interface WaitParts {
  readonly metadata: ClusterMetadata
  readonly mover: Pick<Mover, "blockers" | "failures">
  readonly clock: Clock
  isAlive(node: number): boolean
}

export interface MoveWait {
  /** The first sentence of the error that is thrown if the wait fails. */
  readonly errorPrefix: string
  readonly deadlineMs: number
  /** Whether the wait can end. `isStuck` is true if a node is down or its part of the movement is failing. */
  isOver(snapshot: Snapshot, isStuck: boolean): boolean
}

/** Polls until `isOver` returns true. Throws OperationError at the deadline, or if the movement stays stuck. */
export async function waitForMove(parts: WaitParts, { errorPrefix, deadlineMs, isOver }: MoveWait): Promise<void> {
  const { metadata, clock } = parts
  for (let unstuckMs = clock.monotonicMs(); ; await clock.sleep(POLL_MS)) {
    const snapshot = metadata.current()
    const obstacles = [
      ...awaitedDownNodes(parts).map((node) => `${nodeName(snapshot.nodes, node)} is down`),
      ...failuresOf(parts),
    ]
    if (isOver(snapshot, obstacles.length > 0)) return
    const nowMs = clock.monotonicMs()
    if (obstacles.length === 0) unstuckMs = nowMs
    const name = snapshot.move === null ? "removenode" : moveName(snapshot, snapshot.move)
    if (nowMs - unstuckMs >= STUCK_TIMEOUT_MS) {
      throw new OperationError(`${errorPrefix} The ${name} is stuck: ${obstacles.join("; ")}`)
    }
    if (nowMs >= deadlineMs) {
      throw new OperationError(`${errorPrefix} The ${name} is still in progress: try again when it has ended`)
    }
  }
}

/** Returns a line for each node whose part of the movement is failing, with its address and the reason. */
export function failuresOf({ metadata, mover }: Pick<WaitParts, "metadata" | "mover">): string[] {
  const snapshot = metadata.current()
  return [...mover.failures]
    .filter(([node]) => !isLost(snapshot, node))
    .map(([node, reason]) => `${nodeName(snapshot.nodes, node)}: ${reason}`)
}

export function moveName({ nodes }: Snapshot, { kind, node, companions }: Move): string {
  const name = MOVE_NAMES[kind]
  const more = companions === undefined ? "" : ` and ${companions.length} more`
  return nodes.has(node) ? `${name} of ${nodeName(nodes, node)}${more}` : name
}

/**
 * Returns the down nodes that block the movement. Every movement ends with a cleanup on all token
 * owners, so an owner that is down blocks it, unless that owner has already cleaned up, was declared permanently
 * lost, or is in a data centre that the movement can do without.
 */
export function awaitedDownNodes({ metadata, isAlive }: Pick<WaitParts, "metadata" | "isAlive">): number[] {
  const snapshot = metadata.current()
  const { move } = snapshot
  const excusable = excusedNodes(snapshot, { isAlive })
  const hasEnoughOwners = (): boolean =>
    move?.step === "clean" || isTrueOfQuorums(snapshot, { isAlive }, (node) => isAlive(node) || isLost(snapshot, node))
  const excused = excusable.length > 0 && hasEnoughOwners() ? excusable : []
  const isAwaited = (node: number): boolean =>
    !isLost(snapshot, node) && !excused.includes(node) && !(move?.step === "clean" && move.done.includes(node))
  return [...snapshot.nodes.values()]
    .filter(
      ({ node, tokens }) => (tokens.length > 0 || subjectsOf(move).includes(node)) && isAwaited(node) && !isAlive(node),
    )
    .map(({ node }) => node)
}
