// Ownership that changes hands, as the metadata log has it. One move at a time:
//
//   step      writes go to        reads go to   what ends it
//   copy      owners old and new  old owners    every new owner has copied what it lacked (coordinator/moves/)
//   switch    owners old and new  new owners    a quorum of the old and of the new owners of each range know of it
//   clean     new owners          new owners    whoever owns less than before has removed the rest
//
// A write needs the acknowledgements of its level from the old and from the new owners each (writes/moving-ranges.ts), so that a read of either
// finds it. Nobody may own a range again before it has removed what it had of it: rows that were deleted meanwhile would be back.
//
// A move can be aborted while it copies: the old owners have every acknowledged write, so it goes straight to the clean
// step with them. The switch is the point of no return.
//
// What moves is said by the states of nodes (joining, leaving), by their next tokens, and by keyspaces that are read by other options than they have.
import type { Epoch } from "../../data/schema.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import { type Snapshot, StaleSchemaError } from "./cluster-metadata.ts"
import type { DroppedReplicas, Move, MoveChange, Ownership } from "./move.ts"

/** Throws StaleSchemaError, and then nothing has changed. The caller sets the epochs. */
export function applyMove(state: Ownership, change: MoveChange, epoch: Epoch): Partial<Ownership> {
  if (change.kind === "beginMove") return begin(state, change, epoch)
  if (change.kind === "giveUp") return giveUp(state, change, epoch)
  const { move } = state
  if (move === null || move.epoch !== change.move) throw new StaleSchemaError("another move goes on, or none")
  switch (change.kind) {
    case "stepDone":
      if (move.step !== change.step || move.done.includes(change.node))
        throw new StaleSchemaError("the move has gone on")
      return { move: { ...move, done: [...move.done, change.node] } }
    case "nextStep":
      if (move.step !== change.from) throw new StaleSchemaError("the move has gone on")
      return next(state, move, epoch, change.dropped)
    case "abandonMove":
      if (move.step !== "copy") throw new StaleSchemaError("new owners are read already")
      return abandon(state, move, epoch)
    case "abortMove":
      if (move.step !== "copy") throw new StaleSchemaError("new owners are read already")
      return abort(state, move, epoch)
    case "replaceInMove":
      return replaceInMove(state, move, change, epoch)
    case "stepFailed": {
      if (move.step !== change.step) throw new StaleSchemaError("the move has gone on")
      const { [change.node]: _, ...others } = move.failures ?? {}
      const failures = change.reason === null ? others : { ...others, [change.node]: change.reason }
      return { move: { ...move, failures } }
    }
  }
}

/** Moves that an earlier release began say so by their kind alone. */
export function isLost({ nodes, move }: Pick<Snapshot, "nodes" | "move">, node: number): boolean {
  const member = nodes.get(node)
  return (
    member === undefined ||
    member.lost !== undefined ||
    (member.state === "leaving" && (move?.kind === "replace" || move?.kind === "remove"))
  )
}

function begin(
  state: Ownership,
  { move, descriptor }: MoveChange & { kind: "beginMove" },
  epoch: Epoch,
): Partial<Ownership> {
  const { kind } = move
  const subject = kind === "join" || kind === "replication" ? 0 : kind === "replace" ? move.replaced : move.node
  const old = state.nodes.find(({ node }) => node === subject)
  const newcomer = kind === "join" || kind === "replace" ? descriptor : null
  if (!mayBegin(state, kind === "replace" ? old : undefined, newcomer)) {
    throw new StaleSchemaError("another move goes on")
  }
  if (subject !== 0 && old?.state !== "normal") throw new StaleSchemaError(`node ${subject} owns nothing`)
  if (kind === "leave" || kind === "tokens") checkNobodyLost(state)
  const changed = (node: NodeDescriptor): NodeDescriptor => {
    if (kind === "tokens") return { ...node, nextTokens: descriptor?.tokens ?? node.tokens, epoch }
    return { ...node, state: "leaving", epoch, ...(kind === "replace" || kind === "remove" ? { lost: kind } : {}) }
  }
  const nodes = state.nodes.map((node) => (node === old ? changed(node) : node))
  if (descriptor !== null) {
    const others = state.nodes.filter((node) => node !== old)
    if (others.some(({ node, hostId }) => node === descriptor.node || hostId === descriptor.hostId)) {
      throw new StaleSchemaError(`node ${descriptor.node} is a member`)
    }
    if (others.some(({ tokens }) => tokens.some((token) => descriptor.tokens.includes(token))))
      throw new StaleSchemaError("a token is taken")
    if (kind !== "tokens") nodes.push({ ...descriptor, state: "joining", epoch })
  }
  // This move takes over the cleanup of one that has not ended, and with it the snapshots that are due.
  const dropped = state.move?.dropped
  const begun = { ...beginning(move, epoch), ...(dropped === undefined ? {} : { dropped }) }
  return { move: begun, nodes: nodes.sort((a, b) => a.node - b.node) }
}

/** The copy begins again, since the future owners have changed. */
function replaceInMove(
  state: Ownership,
  move: Move,
  { replaced, descriptor }: MoveChange & { kind: "replaceInMove" },
  epoch: Epoch,
): Partial<Ownership> {
  if (move.kind !== "replication" || move.step !== "copy") throw new StaleSchemaError("the move has gone on")
  const dead = state.nodes.find(({ node, state: own }) => node === replaced && own !== "joining")
  if (dead === undefined) throw new StaleSchemaError(`node ${replaced} owns nothing`)
  if (state.nodes.some(({ node, hostId }) => node === descriptor.node || hostId === descriptor.hostId)) {
    throw new StaleSchemaError(`node ${descriptor.node} is a member`)
  }
  // An earlier attempt to replace the same node has the same tokens, and is dropped.
  const others = state.nodes.filter(({ tokens }) => !tokens.some((token) => dead.tokens.includes(token)))
  const nodes: NodeDescriptor[] = [
    ...others,
    { ...dead, state: "leaving", lost: "replace", epoch },
    { ...descriptor, state: "joining", tokens: dead.tokens, epoch },
  ]
  return { move: beginning(move, epoch), nodes: nodes.sort((a, b) => a.node - b.node) }
}

/** Before live nodes give ranges up: these could go to one that is lost. Throws StaleSchemaError. */
export function checkNobodyLost({ nodes }: Ownership): void {
  const lost = nodes.find((node) => node.lost !== undefined)
  if (lost !== undefined) throw new StaleSchemaError(`${lost.listenAddress} is yet to be removed or replaced`)
}

function giveUp(
  state: Ownership,
  { node: number, fate }: MoveChange & { kind: "giveUp" },
  epoch: Epoch,
): Partial<Ownership> {
  const { move } = state
  const marked = (more: Partial<NodeDescriptor>): NodeDescriptor[] =>
    state.nodes.map((node) => (node.node === number ? { ...node, ...more, lost: fate, epoch } : node))
  const nodes = marked({})
  if (move?.step !== "copy") return { nodes }
  // A replacement that was part of a replication move has no data yet, and must not become an owner that is read.
  if (move.kind === "replication" && nodes.some(({ node, state: own }) => node === number && own === "joining")) {
    return { nodes: nodes.filter(({ node }) => node !== number), move: beginning(move, epoch) }
  }
  // Nobody waits for the lost one's copy any more, so no live owner may give a range up to it.
  if (move.kind === "replication") return { nodes: marked({ state: "leaving" }), move: beginning(move, epoch) }
  const isPointless =
    move.kind === "leave" || move.kind === "tokens" || (move.kind !== "remove" && move.node === number)
  return isPointless ? abandon({ move, nodes }, move, epoch) : { nodes }
}

export function beginning(move: Pick<Move, "kind" | "node" | "replaced" | "failures">, epoch: Epoch): Move {
  const { failures: _, ...kept } = move
  return { ...kept, epoch, step: "copy", since: epoch, done: [] }
}

/**
 * No node may gain a range before it has cleaned up. Two kinds of new node are the only ones to gain anything, and need
 * not wait for that. One takes a dead node's place on the same rack, so that a whole rack can be replaced node by node.
 * The other joins after an abort or while a cleanup fails, so that a full disk does not block adding capacity.
 */
export function mayBegin({ move }: Ownership, dead: NodeDescriptor | undefined, heir: NodeDescriptor | null): boolean {
  if (move === null) return true
  if (move.step !== "clean" || heir === null) return false
  if (dead !== undefined) return dead.dataCenter === heir.dataCenter && dead.rack === heir.rack
  return move.isAborted === true || Object.keys(move.failures ?? {}).length > 0
}

function atStep({ failures: _, ...move }: Move, step: Move["step"], since: Epoch): Move {
  return { ...move, step, since, done: [] }
}

function next(state: Ownership, move: Move, since: Epoch, dropped: DroppedReplicas | undefined): Partial<Ownership> {
  if (move.step === "copy") return { move: atStep(move, "switch", since) }
  if (move.step === "clean") return { move: null }
  // The old owners own nothing more.
  const nodes = state.nodes
    .filter((node) => node.state !== "leaving")
    .map(({ nextTokens, ...node }): NodeDescriptor => ({ ...node, state: "normal", tokens: nextTokens ?? node.tokens }))
  const cleaning = { ...atStep(move, "clean", since), ...(dropped === undefined ? {} : { dropped }) }
  return { move: cleaning, nodes, readReplications: {} }
}

/** What was copied in vain is removed: it gets no deletions any more. */
function abandon(state: Ownership, move: Move, since: Epoch): Partial<Ownership> {
  if (move.kind === "replication") throw new StaleSchemaError("a replication move is taken back by abortMove")
  return { move: atStep(move, "clean", since), nodes: formerOwners(state) }
}

/** The caller restores the replication options of the schema. */
function abort(state: Ownership, move: Move, since: Epoch): Partial<Ownership> {
  // A node whose removal is aborted stays lost, since no move has waited for it. The leader must not remove it again.
  const nodes = formerOwners(state).map((node): NodeDescriptor =>
    move.kind === "remove" && node.node === move.node ? { ...node, lost: "replace", epoch: since } : node,
  )
  return { move: { ...atStep(move, "clean", since), isAborted: true }, nodes, readReplications: {} }
}

function formerOwners({ nodes }: Ownership): NodeDescriptor[] {
  return nodes
    .filter((node) => node.state !== "joining")
    .map(({ nextTokens: _, ...node }): NodeDescriptor => ({ ...node, state: "normal" }))
}
