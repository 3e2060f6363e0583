// Drives the pure Raft state machine (raft.ts) with a clock, the log file and the messages between nodes.
//
// After each step, Raft's output is processed: state is saved first, and the messages that depend on it are sent
// afterwards. While the disk rejects writes, the node gives up leadership, sends nothing that depends on the unsaved
// state, and keeps retrying.
import { kindOfError } from "../../runtime/bugs.ts"
import { CLOCK_TICK_MS, type Clock, type Timer } from "../../runtime/clock.ts"
import type { Random } from "../../runtime/random.ts"
import type { LogFile } from "./log-file.ts"
import { Raft } from "./raft.ts"
import type { RaftMessage, RaftOutput, RaftHeartbeat } from "./raft-messages.ts"
import type { LogRecord } from "./saved-log.ts"

const TICK_MS = CLOCK_TICK_MS / 2
const DISK_RETRY_MS = 1000
/**
 * The timeout of a leadership confirmation. It is long to allow for slow links; a leader without a majority steps down
 * sooner.
 */
const CONFIRM_TICKS = 30

export interface LogReplicaOptions<Data> {
  readonly self: number
  readonly random: Random
  readonly clock: Clock
  readonly file: LogFile<Data>
  send(to: number, message: RaftMessage<Data>): void
  /** Sends the whole metadata state to a node that needs entries which this one has compacted away. */
  sendState(to: number): void
  /** Called after each Raft step, because the commit index or the leader may have changed. */
  afterRaftStep(): void
  /** Called when a disk operation fails. Rethrows errors that are bugs. */
  failed(error: unknown): void
}

interface Confirmation {
  readonly term: number
  readonly round: number
  ticks: number
  readonly resolve: (isLeading: boolean) => void
}

export class LogReplica<Data> {
  readonly raft: Raft<Data>
  readonly #options: LogReplicaOptions<Data>
  readonly #confirmations = new Set<Confirmation>()
  #isWorking = false
  #isDiskFailing = false
  #timer: Timer | null = null
  #hasOwnTimer = false
  #isStopped = false

  constructor(options: LogReplicaOptions<Data>) {
    this.#options = options
    this.raft = new Raft({ self: options.self, random: options.random, ...options.file.saved })
  }

  /** REQUIRES: messages can be sent. */
  start(): void {
    this.#timer = this.#options.clock.every(CLOCK_TICK_MS, () => {
      for (let ms = 0; ms < CLOCK_TICK_MS && !this.#hasOwnTimer; ms += TICK_MS) this.#tick()
    })
    this.#step()
  }
  stop(): void {
    this.#isStopped = true
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  receive(from: number, message: RaftMessage<Data>): void {
    this.raft.receive(from, message)
    this.#step()
  }
  heartbeat(from: number, raftHeartbeat: RaftHeartbeat): void {
    this.raft.heartbeat(from, raftHeartbeat)
    this.#step()
  }
  peerChanged(node: number, isUp: boolean): void {
    this.raft.peerChanged(node, isUp)
    this.#step()
  }
  setMembers(nodes: readonly number[]): void {
    this.raft.setMembers(nodes)
    this.#step()
  }
  /** REQUIRES: this node is the leader and, if `voters` is given, `raft.canChangeVoters` is true. */
  propose(data: Data | null, voters: readonly number[] | null = null): void {
    this.raft.propose(data, voters)
    this.#step()
  }

  forceLeadership(lost: readonly number[]): void {
    this.raft.forceLeadership(lost)
    this.#step()
  }

  /** Resolves with whether a majority of the voters confirms, after this call, that this node is the leader. */
  isLeading(): Promise<boolean> {
    if (!this.raft.isReadyLeader || this.#isDiskFailing) return Promise.resolve(false)
    return new Promise((resolve) => {
      this.#confirmations.add({ term: this.raft.term, round: this.raft.confirm(), ticks: 0, resolve })
      this.#step()
    })
  }

  /**
   * Switches to a separate, randomly offset timer while an election is near. The periodic timers of all nodes fire at
   * the same moments, so the nodes would otherwise campaign simultaneously and split the vote.
   */
  #tickOnOwnTimer(delayMs: number): void {
    this.#hasOwnTimer = true
    this.#options.clock.after(delayMs, () => {
      this.#tick()
      if (this.raft.isElectionNear && !this.#isStopped) this.#tickOnOwnTimer(TICK_MS)
      else this.#hasOwnTimer = false
    })
  }

  #tick(): void {
    if (this.#isStopped) return
    this.raft.tick()
    for (const confirmation of this.#confirmations) confirmation.ticks++
    this.#step()
  }

  #step(): void {
    const { raft } = this
    for (const confirmation of this.#confirmations) {
      const { term, round, ticks, resolve } = confirmation
      const isLeading = raft.role === "leader" && raft.term === term
      if (isLeading && raft.confirmedRound < round && ticks < CONFIRM_TICKS) continue
      this.#confirmations.delete(confirmation)
      resolve(isLeading && raft.confirmedRound >= round)
    }
    if (raft.isElectionNear && !this.#hasOwnTimer && this.#timer !== null)
      this.#tickOnOwnTimer(this.#options.random.float() * TICK_MS)
    if (!this.#isWorking && raft.hasOutput) void this.#processOutput()
    this.#options.afterRaftStep()
  }

  /** Saves and sends Raft's outputs, one at a time. */
  async #processOutput(): Promise<void> {
    this.#isWorking = true
    for (let output = this.raft.takeOutput(); output !== null && !this.#isStopped; output = this.raft.takeOutput()) {
      for (const { to, message } of output.early) this.#options.send(to, message)
      const record = this.#recordOf(output)
      if (record !== null) await this.#save(record)
      this.raft.saved(output)
      for (const { to, message } of output.messages) this.#options.send(to, message)
      for (const node of output.behind) this.#options.sendState(node)
      if (record !== null) this.#options.afterRaftStep()
    }
    this.#isWorking = false
  }

  /** Returns the record to save for an output, or null if there is nothing to save. */
  #recordOf({ start, hardState, entries, lastIndex }: RaftOutput<Data>): LogRecord<Data> | null {
    if (start === null && hardState === null && entries.length === 0) return null
    // A leader that is the only voter commits entries by saving them, so the same record can hold the commit index.
    const isAlone =
      this.raft.role === "leader" && this.raft.voters.length === 1 && this.raft.voters[0] === this.raft.self
    return {
      ...(start === null ? {} : { start }),
      ...(hardState === null ? {} : { hardState }),
      entries,
      ...(isAlone ? { commit: lastIndex } : {}),
    }
  }

  async #save(record: LogRecord<Data>): Promise<void> {
    const { file, clock, failed } = this.#options
    while (!this.#isStopped) {
      try {
        await file.add(record)
        this.#isDiskFailing = false
        return
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        this.#isDiskFailing = true
        this.raft.resign()
        failed(error)
        await clock.sleep(DISK_RETRY_MS)
      }
    }
  }
}
