// Checks Raft's safety and liveness properties on random histories, in which messages are lost, repeated and delayed,
// nodes crash and lose unsaved state, logs are compacted, and voters change. Laws 1 to 3 are checked after every step.
//
// 1. A term has at most one leader.
// 2. An entry that is committed anywhere is committed permanently, and is the same on every node.
// 3. A leader has every entry that was committed before its election.
// 4. Once the faults stop, a leader is elected, and all nodes commit what it proposes.
import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { assert } from "../../runtime/pure.ts"
import { ELECTION_TICKS, Raft } from "./raft.ts"
import type { LogStart } from "./raft-log.ts"
import type { RaftMessage, RaftOutput, RaftHeartbeat } from "./raft-messages.ts"
import { type LogRecord, type SavedLog, addRecord, reconcileWithState } from "./saved-log.ts"

type Data = string
type Letter = {
  readonly from: number
  readonly to: number
  readonly content: RaftMessage<Data> | { readonly state: LogStart } | { readonly heartbeat: RaftHeartbeat }
}

interface Node {
  raft: Raft<Data> | null
  log: SavedLog<Data>
  /** The node's snapshot, which models the metadata state file. */
  state: LogStart
  /** The output that is being written to disk. Its messages are held until the write completes. */
  saving: RaftOutput<Data> | null
  applied: number
}

class History {
  readonly random: SimulatedRandom
  readonly nodes = new Map<number, Node>()
  readonly letters: Letter[] = []
  readonly leaders = new Map<number, number>()
  readonly committed: { readonly term: number; readonly data: Data | null }[] = []
  proposals = 0
  isFaultFree = false

  constructor(seed: number) {
    this.random = new SimulatedRandom(seed)
    const first: LogStart = { index: 1, term: 0, voters: [1] }
    this.committed.push({ term: 0, data: null })
    const count = 1 + this.random.below(6)
    for (let node = 1; node <= count; node++) {
      this.nodes.set(node, {
        raft: null,
        log: { hardState: { term: 0, vote: 0 }, start: first, entries: [], commit: 1 },
        state: first,
        saving: null,
        applied: 1,
      })
    }
    for (const node of this.nodes.keys()) this.start(node)
  }

  start(id: number): void {
    const node = this.nodes.get(id)!
    node.log = reconcileWithState(node.log, node.state)
    node.applied = node.state.index
    node.raft = new Raft<Data>({ self: id, random: this.random, ...node.log })
    node.raft.setMembers([...this.nodes.keys()])
    node.saving = null
    this.checkLaws(id)
  }

  /** Crashes a node. A write in progress may or may not have reached the disk. */
  crash(id: number): void {
    const node = this.nodes.get(id)!
    if (node.saving !== null && this.random.below(2) === 0) this.save(node, node.saving)
    node.raft = null
  }

  save(node: Node, { start, hardState, entries }: RaftOutput<Data>): void {
    const record: LogRecord<Data> = {
      ...(start === null ? {} : { start }),
      ...(hardState === null ? {} : { hardState }),
      entries,
    }
    node.log = addRecord(node.log, record)
  }

  post(from: number, to: number, content: Letter["content"]): void {
    if (!this.isFaultFree && this.random.below(8) === 0) return
    // Pass the message through JSON, as between processes.
    this.letters.push(JSON.parse(JSON.stringify({ from, to, content })) as Letter)
  }

  /** Completes the node's disk write in progress, or begins the next one. */
  work(id: number): void {
    const node = this.nodes.get(id)!
    const { raft, saving } = node
    if (raft === null) return
    if (saving !== null) {
      this.save(node, saving)
      raft.saved(saving)
      for (const { to, message } of saving.messages) this.post(id, to, message)
      for (const to of saving.behind) this.post(id, to, { state: this.stateOf(node) })
      node.saving = null
    } else {
      node.saving = raft.takeOutput()
      for (const { to, message } of node.saving?.early ?? []) this.post(id, to, message)
    }
    this.checkLaws(id)
  }

  stateOf({ applied, raft }: Node): LogStart {
    const term = this.committed[applied - 1]!.term
    return { index: applied, term, voters: raft!.log.votersAt(applied) }
  }

  deliver(): void {
    if (this.letters.length === 0) return
    const at = this.isFaultFree ? 0 : this.random.below(Math.min(this.letters.length, 20))
    const letter = this.letters[at]!
    if (this.isFaultFree || this.random.below(10) !== 0) this.letters.splice(at, 1)
    const node = this.nodes.get(letter.to)!
    const { content, from } = letter
    if (node.raft === null) return
    if ("heartbeat" in content) node.raft.heartbeat(from, content.heartbeat)
    else if ("state" in content) {
      if (content.state.index > node.raft.commit) {
        node.state = content.state
        node.raft.stateInstalled(content.state)
        node.applied = content.state.index
      }
    } else node.raft.receive(from, content)
    this.checkLaws(letter.to)
  }

  /** Applies the committed entries. Sometimes it also saves a snapshot and compacts the log. */
  apply(id: number): void {
    const node = this.nodes.get(id)!
    const { raft } = node
    if (raft === null || raft.savedCommit <= node.applied) return
    node.log = addRecord(node.log, { commit: raft.savedCommit })
    node.applied = raft.savedCommit
    if (this.random.below(4) !== 0 || node.saving !== null) return
    node.state = this.stateOf(node)
    raft.log.startAt(node.applied)
    node.log = addRecord(reconcileWithState(node.log, node.state), {
      start: node.state,
      entries: node.log.entries.filter(({ index }) => index > node.applied),
    })
  }

  propose(id: number): void {
    const { raft } = this.nodes.get(id)!
    if (raft?.role !== "leader") return
    if (this.random.below(3) !== 0 || !raft.canChangeVoters) {
      raft.propose(`${++this.proposals}`)
    } else {
      const node = 1 + this.random.below(this.nodes.size)
      const voters = raft.voters.includes(node) ? raft.voters.filter((one) => one !== node) : [...raft.voters, node]
      if (voters.length > 0) raft.propose(null, voters)
    }
    this.checkLaws(id)
  }

  tick(id: number): void {
    const { raft } = this.nodes.get(id)!
    if (raft === null) return
    raft.tick()
    for (const to of this.nodes.keys()) if (to !== id) this.post(id, to, { heartbeat: raft.raftHeartbeat })
    this.checkLaws(id)
  }

  /** Checks laws 1 to 3 on one node. */
  checkLaws(id: number): void {
    const { raft } = this.nodes.get(id)!
    if (raft === null) return
    raft.check()
    for (let index = this.committed.length + 1; index <= raft.commit; index++) {
      const { term, data } = raft.log.get(index)!
      this.committed.push({ term, data })
    }
    for (let index = Math.max(raft.log.start.index, raft.commit - 3); index <= raft.commit; index++) {
      assert(
        raft.log.termAt(index) === this.committed[index - 1]!.term,
        `node ${id} has committed another entry ${index}`,
      )
    }
    if (raft.role !== "leader") return
    const known = this.leaders.get(raft.term)
    assert(known === undefined || known === id, `nodes ${known} and ${id} lead in term ${raft.term}`)
    if (known !== undefined) return
    this.leaders.set(raft.term, id)
    for (let index = raft.log.start.index; index <= this.committed.length; index++) {
      assert(raft.log.termAt(index) === this.committed[index - 1]!.term, `the new leader ${id} lacks entry ${index}`)
    }
  }

  step(): void {
    const id = 1 + this.random.below(this.nodes.size)
    const kind = this.random.below(100)
    if (kind < 45) this.deliver()
    else if (kind < 75) this.work(id)
    else if (kind < 85) this.tick(id)
    else if (kind < 90) this.apply(id)
    else if (kind < 97) this.propose(id)
    else if (kind < 98) this.crash(id)
    else if (this.nodes.get(id)!.raft === null) this.start(id)
    else this.nodes.get(id)!.raft!.peerChanged(1 + this.random.below(this.nodes.size), this.random.below(2) === 0)
  }

  /** Stops the faults and checks law 4. */
  settle(): void {
    this.isFaultFree = true
    for (const [id, { raft }] of this.nodes) if (raft === null) this.start(id)
    let isProposed = false
    const last = `last ${this.proposals}`
    for (let round = 0; round < 400; round++) {
      for (const id of this.nodes.keys()) {
        this.tick(id)
        for (let turn = 0; turn < 4; turn++) this.work(id)
        this.apply(id)
      }
      while (this.letters.length > 0) this.deliver()
      const leader = [...this.nodes.values()].find(({ raft }) => raft!.isReadyLeader)
      if (leader !== undefined && !isProposed && round > 50) {
        leader.raft!.propose(last)
        isProposed = true
      }
      const end = this.committed.findIndex(({ data }) => data === last) + 1
      if (end > 0 && [...this.nodes.values()].every(({ raft }) => raft!.commit >= end)) return
    }
    const states = [...this.nodes].map(
      ([id, { raft }]) =>
        `${id} ${raft!.role} term ${raft!.term} commit ${raft!.commit} of ${raft!.log.lastIndex} voters ${raft!.voters.join(",")}`,
    )
    throw new Error(`not settled: ${states.join("; ")}`)
  }
}

test("committed entries stay and a term has one leader, despite lost or late messages and restarts", () => {
  const only = process.env["RAFT_SEED"]
  const first = Number(process.env["RAFT_FIRST_SEED"] ?? 1)
  const seeds =
    only === undefined
      ? Array.from({ length: Number(process.env["RAFT_SEEDS"] ?? 100) }, (_, index) => index + first)
      : [Number(only)]
  let committed = 0
  for (const seed of seeds) {
    try {
      const history = new History(seed)
      for (let step = 0; step < 2000; step++) history.step()
      history.settle()
      committed += history.committed.length
    } catch (error) {
      throw new Error(`RAFT_SEED=${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
  // Histories that commit almost nothing would prove nothing.
  expect(committed / seeds.length).toBeGreaterThan(20)
})

test("nodes whose election timeouts fire together elect a leader soon after", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const log = {
      hardState: { term: 0, vote: 0 },
      start: { index: 1, term: 0, voters: [1, 2, 3] },
      entries: [],
      commit: 1,
    }
    const random = new SimulatedRandom(seed)
    let isTied = true
    const rafts = [1, 2, 3].map(
      (self) =>
        new Raft<Data>({
          self,
          random: Object.assign(Object.create(random) as typeof random, {
            below: (limit: number) => (isTied ? 0 : random.below(limit)),
            child: (name: string) => random.child(name),
          }),
          ...log,
        }),
    )
    let ticks = 0
    for (; !rafts.some(({ role }) => role === "leader"); ticks++) {
      for (const raft of rafts) raft.tick()
      isTied = false
      // Every node takes its step before any message is delivered.
      for (let isWorking = true; isWorking;) {
        const outputs = rafts.map((raft) => raft.takeOutput())
        isWorking = outputs.some((output) => output !== null)
        for (const [at, output] of outputs.entries()) {
          if (output === null) continue
          rafts[at]!.saved(output)
          for (const { to, message } of [...output.early, ...output.messages]) rafts[to - 1]!.receive(at + 1, message)
        }
      }
    }
    expect(ticks, `seed ${seed}`).toBeLessThan(ELECTION_TICKS)
  }
})
