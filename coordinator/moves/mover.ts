// What this node does for a move of ownership (cluster/moves.ts): it copies what it is about to own, hands over what others are about to,
// and removes what it owns no more. The node that leads the metadata log says when the next step begins.
//
// Each step may be begun anew at any time, on any node: what was copied twice is the same rows, and a step that is reported twice counts once.
import type { TableId } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Timer } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import { type ClusterMetadata, type Liveness, MetadataUnavailableError, type Snapshot, StaleSchemaError } from "../cluster/cluster-metadata.ts"
import type { Move, MoveChange } from "../cluster/move.ts"
import { isLost } from "../cluster/moves.ts"
import { sourcesOfMove, sourcesOfRebuild } from "./copy-sources.ts"
import { awaited, isKnownByQuorums, missingRanges, ownedRanges } from "./move-ranges.ts"
import { Checkpoint, type CheckpointFile } from "./checkpoint.ts"
import { OwnershipCopy, type OwnershipCopyPlan } from "./ownership-copy.ts"
import type { CopierDeps, CopyFigures } from "./table-copy.ts"

const LOOK_EVERY_MS = 400
const RETRY_MS = 1000
const PAUSE_MS = 50
const VIEWS_PATIENCE_MS = 30_000

export interface MoverOptions extends CopierDeps {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  /** This node leads the metadata log. */
  isLeader(): boolean
  /** A node that is leaving has yet to hand over its vote on that log. */
  needsLeaver(): boolean
  /** What this node has for others that are up: hints, logged batches. */
  owes(): Promise<boolean>
  owesViews(): boolean
  /** Resolves when all writes that this node has begun to apply have ended. */
  writesSettled(): Promise<void>
  /** Removes all of the table that lies outside of the ranges. */
  cleanUp(table: TableId, owned: () => readonly TokenRange[]): Promise<void>
  /** Of moves, and of `rebuild`. */
  readonly checkpoint: CheckpointFile
  readonly rebuilding: CheckpointFile
}

export class Mover {
  readonly #options: MoverOptions
  /** The step this node is at work on, or has done. */
  #step = ""
  /** The last one that this node had to do. */
  #copying: OwnershipCopy | null = null
  /** Resolves when the last copy for a move has ended, however. */
  #copied: Promise<void> = Promise.resolve()
  #isRebuilding = false
  #isProposing = false
  #isStopped = false
  #timer: Timer | null = null
  #unsubscribe: (() => void) | null = null

  constructor(options: MoverOptions) {
    this.#options = options
  }

  start(): void {
    this.#unsubscribe = this.#options.metadata.subscribe(() => this.#look())
    this.#timer = this.#options.clock.every(LOOK_EVERY_MS, () => this.#look())
    this.#look()
  }
  stop(): void {
    this.#isStopped = true
    this.#unsubscribe?.()
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  /** For people: what this node copies, or has copied last, table by table. */
  get copies(): readonly Readonly<CopyFigures>[] {
    return this.#copying?.figures ?? []
  }

  /** For people: nodes that are down, and that the move waits for as far as this node knows. */
  get blockers(): readonly NodeId[] {
    const { metadata, liveness } = this.#options
    const snapshot = metadata.current()
    const unfinished = (awaited(snapshot) ?? []).filter((node) => snapshot.move?.done.includes(node) === false)
    return [...new Set([...unfinished, ...(this.#copying?.awaited ?? [])])].filter((node) => !liveness.isAlive(node) && !isLost(snapshot, node))
  }

  #look(): void {
    const snapshot = this.#options.metadata.current()
    const { move } = snapshot
    if (this.#options.isLeader()) this.#lead(snapshot)
    if (move === null || this.#isStopped) return
    const step = `${move.epoch} ${move.step}`
    if (this.#step === step || move.done.includes(this.#options.self) || awaited(snapshot)?.includes(this.#options.self) !== true) return
    this.#step = step
    this.#work(move).catch((error: unknown) => {
      if (kindOfError(error) !== "expected") throw error
      this.#options.log(`${nameOf(move)}: ${String(error)}; trying again`)
      this.#options.clock.after(RETRY_MS, () => {
        this.#step = ""
        this.#look()
      })
    })
  }

  // -- as leader

  #lead(snapshot: Snapshot): void {
    const { move } = snapshot
    if (this.#isProposing) return
    if (move === null) {
      const removed = [...snapshot.nodes.values()].find(({ lost }) => lost === "remove")
      if (removed !== undefined) this.#propose({ kind: "beginMove", move: { kind: "remove", node: removed.node, replaced: 0 }, descriptor: null })
      else if (isUnread(snapshot)) this.#propose({ kind: "beginMove", move: { kind: "replication", node: 0, replaced: 0 }, descriptor: null })
      return
    }
    const waitingFor = awaited(snapshot)
    const isDone = waitingFor === null ? this.#isKnown(snapshot, move) && !this.#options.needsLeaver() : waitingFor.every((node) => move.done.includes(node))
    if (isDone) this.#propose({ kind: "nextStep", move: move.epoch, from: move.step })
  }

  /** Nobody can read at a quorum of the old owners any more, and everybody who is up knows the new ones. */
  #isKnown(snapshot: Snapshot, { since }: Move): boolean {
    const { self, liveness, metadata } = this.#options
    const knows = (node: NodeId): boolean => metadata.appliedEpoch(node) >= since
    // Nobody reads at a dead one.
    return isKnownByQuorums(snapshot, (node) => isLost(snapshot, node) || knows(node)) && [...snapshot.nodes.keys()].every((node) => node === self || !liveness.isAlive(node) || knows(node))
  }

  #propose(change: MoveChange): void {
    this.#isProposing = true
    const end = (): void => {
      this.#isProposing = false
    }
    this.#made(change).then(end, end)
  }

  /** Somebody else may have been faster, or nobody lead: then it is looked at again. */
  async #made(change: MoveChange): Promise<void> {
    try {
      await this.#options.metadata.propose(change)
    } catch (error) {
      if (!(error instanceof StaleSchemaError) && !(error instanceof MetadataUnavailableError)) throw error
    }
  }

  // -- as a member

  async #work(move: Move): Promise<void> {
    const { self, clock } = this.#options
    const goesOn = (): boolean => {
      const now = this.#options.metadata.current().move
      return !this.#isStopped && now?.epoch === move.epoch && now.step === move.step
    }
    if (move.step === "copy") await this.#copy(move, goesOn)
    if (move.step === "clean") await this.#clean(goesOn)
    if (move.step === "copy" && move.kind === "leave" && move.node === self) await this.handOver(goesOn)
    while (goesOn() && !this.#options.metadata.current().move?.done.includes(self)) {
      await this.#made({ kind: "stepDone", move: move.epoch, step: move.step, node: self })
      await clock.sleep(PAUSE_MS)
    }
  }

  /** Resolves when this node has nothing more for others. */
  async handOver(goesOn = (): boolean => !this.#isStopped): Promise<void> {
    const { clock, owes, owesViews } = this.#options
    // Under load something is always owed to views. What is left is mended by the scrub that follows every move.
    const untilMs = clock.monotonicMs() + VIEWS_PATIENCE_MS
    while (goesOn() && owesViews() && clock.monotonicMs() < untilMs) await clock.sleep(PAUSE_MS)
    while (goesOn() && (await owes())) await clock.sleep(PAUSE_MS)
  }

  /**
   * Copies anew all that this node owns, or one keyspace of it, from one data centre or from all: for a node that may lack something.
   * "busy": it does so already. "interrupted": ranges have got other owners.
   */
  async rebuild(keyspace: string | null, dataCenter: string | null): Promise<"done" | "busy" | "interrupted"> {
    if (this.#isRebuilding) return "busy"
    this.#isRebuilding = true
    const { self, rebuilding, metadata, liveness } = this.#options
    const snapshot = metadata.current()
    const names = [...snapshot.schema.keyspaces.keys()]
    const goesOn = (): boolean => !this.#isStopped && names.every((name) => metadata.current().placement(name, 0, 0).since <= snapshot.epoch)
    try {
      await this.#copyAll({
        title: "Rebuild", snapshot, checkpoint: new Checkpoint(rebuilding, 0), goesOn,
        rangesOf: (name) => (keyspace === null || name === keyspace ? ownedRanges(snapshot, name, self) : []),
        sourcesOf: (_name, placement) => sourcesOfRebuild(metadata.current(), liveness, self, placement, dataCenter),
      })
      if (!goesOn()) return "interrupted"
      // The next one begins at the beginning.
      await rebuilding.write(null)
      return "done"
    } finally {
      this.#isRebuilding = false
    }
  }

  async #copy(move: Move, goesOn: () => boolean): Promise<void> {
    const { self, metadata, liveness, checkpoint } = this.#options
    // One that was given up may still write its checkpoint.
    await this.#copied
    if (!goesOn()) return
    const snapshot = metadata.current()
    const copying = this.#copyAll({
      title: nameOf(move), snapshot, checkpoint: new Checkpoint(checkpoint, move.epoch), goesOn,
      rangesOf: (keyspace, kind) => missingRanges(snapshot, keyspace, self, kind),
      sourcesOf: (keyspace, placement, isView) => sourcesOfMove(metadata.current(), liveness, keyspace, placement, isView),
    })
    this.#copied = copying.catch(() => undefined)
    await copying
  }

  async #copyAll(plan: OwnershipCopyPlan): Promise<void> {
    this.#copying = new OwnershipCopy(this.#options, plan)
    await this.#copying.run()
  }

  async #clean(goesOn: () => boolean): Promise<void> {
    const { self, metadata, cleanUp } = this.#options
    // Nothing may arrive behind the cleaning: neither rows of a copy that was given up, nor writes that wait.
    await this.#copied
    await this.#options.writesSettled()
    const snapshot = metadata.current()
    for (const { name, tables } of snapshot.schema.keyspaces.values()) {
      if (snapshot.ranges(name).every(({ placement }) => placement.write.includes(self))) continue
      // Asked when the files are chosen: a node that was assassinated meanwhile leaves ranges to this one.
      const owned = (): TokenRange[] => ownedRanges(metadata.current(), name, self)
      for (const { id, kind } of tables.values()) if ((kind === "table" || kind === "view") && goesOn()) await cleanUp(id, owned)
    }
  }
}

/** Some keyspace has replicas that are not read yet. */
function isUnread(snapshot: Snapshot): boolean {
  return [...snapshot.schema.keyspaces.keys()].some((keyspace) => snapshot.replication(keyspace).readers !== null)
}

function nameOf({ kind, node, replaced }: Move): string {
  if (kind === "replication") return "ALTER KEYSPACE"
  if (kind === "replace") return `Node ${node} in the place of node ${replaced}`
  return `${{ join: "JOINING", leave: "LEAVING", tokens: "MOVING", remove: "REMOVING" }[kind]} node ${node}`
}
