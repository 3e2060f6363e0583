// One node's part in the metadata log: raft.ts on a clock, a file and the messages between nodes.
//
// After each step its output is worked off: saved, then sent. While the disk refuses, nothing is sent that counts on it, and this
// node does not lead; it tries again until the disk takes it.
import { kindOfError } from "../../runtime/bugs.ts"
import { BEAT_MS, type Clock, type Timer } from "../../runtime/clock.ts"
import type { Random } from "../../runtime/random.ts"
import type { LogFile } from "./log-file.ts"
import { Raft } from "./raft.ts"
import type { RaftMessage, RaftOutput, RaftPulse } from "./raft-messages.ts"
import type { LogRecord } from "./saved-log.ts"

const TICK_MS = BEAT_MS / 2
const REFUSED_PAUSE_MS = 1000
/** Long, for slow links: a leader that hears no majority gives up before. */
const CONFIRM_TICKS = 30

export interface LogReplicaOptions<Data> {
  readonly self: number
  readonly random: Random
  readonly clock: Clock
  readonly file: LogFile<Data>
  say(to: number, message: RaftMessage<Data>): void
  /** The node lacks entries that this one has no more: it needs the metadata as they are. */
  sendState(to: number): void
  /** More may be committed, or somebody else lead. */
  stepped(): void
  /** Told when the disk refuses. Throws what is a bug. */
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
  #isRefused = false
  #timer: Timer | null = null
  #ticksAlone = false
  #isStopped = false

  constructor(options: LogReplicaOptions<Data>) {
    this.#options = options
    this.raft = new Raft({ self: options.self, random: options.random, ...options.file.saved })
  }

  /** REQUIRES: messages can be sent. */
  start(): void {
    this.#timer = this.#options.clock.every(BEAT_MS, () => {
      for (let ms = 0; ms < BEAT_MS && !this.#ticksAlone; ms += TICK_MS) this.#tick()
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
  heartbeat(from: number, pulse: RaftPulse): void {
    this.raft.heartbeat(from, pulse)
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
  /** REQUIRES: as Raft.propose. */
  propose(data: Data | null, voters: readonly number[] | null = null): void {
    this.raft.propose(data, voters)
    this.#step()
  }

  forceLeadership(lost: readonly number[]): void {
    this.raft.forceLeadership(lost)
    this.#step()
  }

  /** Whether a majority says so, now. */
  isLeading(): Promise<boolean> {
    if (!this.raft.isReadyLeader || this.#isRefused) return Promise.resolve(false)
    return new Promise((resolve) => {
      this.#confirmations.add({ term: this.raft.term, round: this.raft.confirm(), ticks: 0, resolve })
      this.#step()
    })
  }

  /** Nodes beat together. Before an election each ticks at times of its own, or they would stand at once and split the votes. */
  #tickAlone(delayMs: number): void {
    this.#ticksAlone = true
    this.#options.clock.after(delayMs, () => {
      this.#tick()
      if (this.raft.isElectionNear && !this.#isStopped) this.#tickAlone(TICK_MS)
      else this.#ticksAlone = false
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
    if (raft.isElectionNear && !this.#ticksAlone && this.#timer !== null)
      this.#tickAlone(this.#options.random.float() * TICK_MS)
    if (!this.#isWorking && raft.hasOutput) void this.#work()
    this.#options.stepped()
  }

  /** Works off what Raft wants done, one output after the other. */
  async #work(): Promise<void> {
    this.#isWorking = true
    for (let output = this.raft.take(); output !== null && !this.#isStopped; output = this.raft.take()) {
      for (const { to, message } of output.early) this.#options.say(to, message)
      const record = this.#recordOf(output)
      if (record !== null) await this.#save(record)
      this.raft.saved(output)
      for (const { to, message } of output.messages) this.#options.say(to, message)
      for (const node of output.behind) this.#options.sendState(node)
      if (record !== null) this.#options.stepped()
    }
    this.#isWorking = false
  }

  /** Null: nothing is to be saved. */
  #recordOf({ start, hardState, entries, lastIndex }: RaftOutput<Data>): LogRecord<Data> | null {
    if (start === null && hardState === null && entries.length === 0) return null
    // Whoever votes alone commits by saving.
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
        this.#isRefused = false
        return
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        this.#isRefused = true
        this.raft.resign()
        failed(error)
        await clock.sleep(REFUSED_PAUSE_MS)
      }
    }
  }
}
