// Aborts of range movements. They can be sent to any node. Each resolves when the old owners are the only ones again;
// the nodes then remove what was streamed to them (coordinator/cluster/moves.ts).
import { StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import { FEATURE_LEVEL, outdatedMessage } from "../../coordinator/cluster/features.ts"
import type { Move, MoveChange } from "../../coordinator/cluster/move.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import { type MemberParts, blockersOf } from "./member-operations.ts"
import { moveName } from "./move-waits.ts"
import { OperationError, UsageError } from "./operation-error.ts"
import { stateOf } from "../members/member-state.ts"

/** A node whose disk is full can send the abort to the leader, but cannot store and confirm it. */
const CONFIRM_TIMEOUT_MS = 30_000

/** Aborts the movement in progress, or else this node's rebuild. Resolves with the name of what was aborted. */
export async function abortMovement(parts: MemberParts): Promise<string> {
  await parts.metadata.reachedNewest()
  if (parts.metadata.current().move?.step !== "copy" && parts.mover.abortRebuild()) return "rebuild"
  return abort(parts, () => true, "No range movement is in progress")
}

/** Of a new node, a replacement, or `nodetool join`. */
export async function abortBootstrap(parts: MemberParts, name: string | null): Promise<string> {
  if (name === null) throw new UsageError("Either --node or --ip needs to be set")
  const { node, listenAddress } = await memberNamed(parts, name)
  const { move: current, nodes } = parts.metadata.current()
  if (current?.kind === "replication" && current.step === "copy" && nodes.get(node)?.state === "joining") {
    return abortReplacementInMove(parts, node, listenAddress)
  }
  const isJoining = (move: Move): boolean => {
    const member = parts.metadata.current().nodes.get(node)
    if (member !== undefined && stateOf(member) === "joining") return true
    return move.node === node && (move.kind === "join" || move.kind === "replace")
  }
  return abort(parts, isJoining, `Can't abort bootstrap for ${listenAddress} since it is not bootstrapping`)
}

/** `name` null: of whichever node is leaving. */
export function abortDecommission(parts: MemberParts, name: string | null): Promise<string> {
  return abortOfNode(parts, "leave", name, "No decommission is in progress")
}

/** `name` null: of whichever node is moving. */
export function abortMove(parts: MemberParts, name: string | null): Promise<string> {
  return abortOfNode(parts, "tokens", name, "No move is in progress")
}

/**
 * The node stays a member that is given up: it can be replaced, or removed later. `name` null: the removal in progress.
 */
export async function abortRemoval(parts: MemberParts, name: string | null): Promise<string> {
  const member = name === null ? null : await memberNamed(parts, name)
  const { move } = parts.metadata.current()
  if (member?.lost === "remove" && member.state === "leaving" && move?.kind === "replication") {
    throw new OperationError(
      `The removal of ${member.listenAddress} is part of a replication change: abort that first, with abortreplication`,
    )
  }
  const isQueued = member?.lost === "remove" && member.state === "normal"
  if (!isQueued) return abortOfNode(parts, "remove", name, "No removal is in progress")
  await propose(parts, { kind: "giveUp", node: member.node, fate: "replace" })
  // The leader may have begun the removal in the meantime.
  const hasBegun = parts.metadata.current().nodes.get(member.node)?.state !== "normal"
  return hasBegun
    ? abortOfNode(parts, "remove", name, "No removal is in progress")
    : `removal of ${member.listenAddress}`
}

/** The keyspace gets its former replication options back. */
export async function abortReplication(parts: MemberParts): Promise<string> {
  await parts.metadata.reachedNewest()
  return abort(parts, ({ kind }) => kind === "replication", "No replication change is in progress")
}

export function abortRebuild({ mover }: MemberParts): string {
  if (!mover.abortRebuild()) throw new OperationError("No rebuild is in progress on this node")
  return "rebuild"
}

/** The replication change goes on without the replacement, and removes the dead node. */
async function abortReplacementInMove(parts: MemberParts, node: number, address: string): Promise<string> {
  await propose(parts, { kind: "giveUp", node, fate: "replace" })
  if (!parts.metadata.current().nodes.has(node)) return `bootstrap of ${address}`
  throw new OperationError(`Streaming to ${address} had just ended, and that node is given up: replace or remove it`)
}

async function abortOfNode(
  parts: MemberParts,
  kind: Move["kind"],
  name: string | null,
  refusal: string,
): Promise<string> {
  await parts.metadata.reachedNewest()
  const member = name === null ? null : await memberNamed(parts, name)
  const isMeant = (move: Move): boolean => move.kind === kind && move.node === (member?.node ?? move.node)
  return abort(parts, isMeant, member === null ? refusal : `${refusal} for ${member.listenAddress}`)
}

async function abort(parts: MemberParts, isMeant: (move: Move) => boolean, refusal: string): Promise<string> {
  const { metadata } = parts
  // A refused entry was ordered behind the change that made it stale, so each round sees a later state.
  for (;;) {
    const snapshot = metadata.current()
    const { move } = snapshot
    if (move === null || !isMeant(move)) throw new OperationError(refusal)
    const name = moveName(snapshot, move)
    if (move.isAborted === true) return name
    if (move.step !== "copy") {
      const blockers = blockersOf(parts).join(", ")
      throw new OperationError(
        `The ${name} can no longer be aborted: streaming has ended. Let it finish, then reverse it if needed` +
          (blockers === "" ? "" : `. It waits for nodes that are down: ${blockers}. Start, remove or replace them`),
      )
    }
    const outdated = metadata.outdatedMember(FEATURE_LEVEL.operations)
    if (outdated !== null && (move.kind === "replication" || move.kind === "remove")) {
      throw new OperationError(outdatedMessage(outdated, `Aborting the ${name}`))
    }
    if (await propose(parts, { kind: outdated === null ? "abortMove" : "abandonMove", move: move.epoch })) return name
  }
}

/** False: the move has changed meanwhile. */
function propose({ metadata, clock }: MemberParts, change: MoveChange): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const unconfirmed =
      "This node could not confirm the abort in time; its disk may be full. Repeat the command on another node"
    const timer = clock.after(CONFIRM_TIMEOUT_MS, () => reject(new OperationError(unconfirmed)))
    void metadata
      .propose(change)
      .then(
        () => resolve(true),
        (error: unknown) => (error instanceof StaleSchemaError ? resolve(false) : reject(error)),
      )
      .finally(() => clock.cancel(timer))
  })
}

/** A replacement may have the address of the dead node: then the name means the replacement. */
async function memberNamed({ metadata }: MemberParts, name: string): Promise<NodeDescriptor> {
  await metadata.reachedNewest()
  const named = [...metadata.current().nodes.values()].filter(({ hostId, listenAddress, listenPort }) =>
    [hostId, listenAddress, `${listenAddress}:${listenPort}`].includes(name),
  )
  const [found, other] = named.length > 1 ? named.filter(({ lost }) => lost === undefined) : named
  if (found === undefined || other !== undefined) {
    throw new OperationError(`"${name}" is not the address or host id of one node`)
  }
  return found
}
