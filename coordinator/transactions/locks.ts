// The locks of one attempt. It announces an intent at a quorum, and then looks for conflicting ones at a quorum, so at
// least one of two rivals sees the other. The younger restarts and the older waits (wait-die), which rules out deadlock.
import { CONSISTENCY, type Consistency, InvalidRequestError } from "../../cql/errors.ts"
import { firstTable } from "../../data/mutation-updates.ts"
import { mutationKey } from "../../data/mutation.ts"
import { assert } from "../../runtime/pure.ts"
import type { Blockers } from "./blockers.ts"
import { type Lock, MODE, type Mode, type Owner, announce, conflictsOf, isOlder, partitionName } from "./intents.ts"
import type { Quorums } from "./quorums.ts"
import { type Partition, Restart } from "./transaction.ts"

/** It does not count the partitions of views that are only written, which the limit on rows bounds. */
const MAX_PARTITIONS = 100

export function checkPartitionCount(count: number): void {
  if (count > MAX_PARTITIONS)
    throw new InvalidRequestError(`A transaction may read and write at most ${MAX_PARTITIONS} partitions`)
}

export class Locks {
  readonly #quorums: Quorums
  readonly #owner: Owner
  readonly #blockers: Blockers
  readonly #writeLevel: Consistency
  readonly #announced: Lock[] = []
  /** By mode, and then by partition. */
  readonly #granted: Readonly<Record<Mode, Map<string, Promise<void>>>> = [new Map(), new Map(), new Map()] as const
  #heldCount = 0
  #isSealed = false

  /** Locks for writing are announced at `writeLevel`, so that a lack of replicas shows before the commit. */
  constructor(quorums: Quorums, owner: Owner, blockers: Blockers, writeLevel: Consistency) {
    this.#quorums = quorums
    this.#owner = owner
    this.#blockers = blockers
    this.#writeLevel = writeLevel
  }

  /** Resolves once the attempt holds the lock. Rejects with Restart or a RequestError. */
  acquire({ table, key }: Partition, mode: Mode): Promise<void> {
    const name = partitionName(table.id, key)
    let granted = this.#granted[MODE.write].get(name) ?? this.#granted[mode].get(name)
    if (granted === undefined) this.#granted[mode].set(name, (granted = this.#request({ table: table.id, key, mode })))
    return granted
  }

  /** Asserts that the attempt may commit these mutations of base tables. */
  assertCover(rows: readonly Buffer[]): void {
    assert(this.#heldCount === this.#announced.length, "an attempt holds all its locks when it is decided")
    for (const row of rows)
      assert(
        this.#granted[MODE.write].has(partitionName(firstTable(row), mutationKey(row))),
        "an attempt writes only the partitions that it has locked",
      )
  }

  /** Returns the locks that may have an intent. Reads that are still running acquire no further ones. */
  seal(): readonly Lock[] {
    this.#isSealed = true
    return this.#announced
  }

  async #request(lock: Lock): Promise<void> {
    if (this.#isSealed) throw new Restart("the attempt has ended")
    if (lock.mode !== MODE.append)
      checkPartitionCount(this.#granted[MODE.read].size + this.#granted[MODE.write].size + 1)
    this.#announced.push(lock)
    await this.#win(lock)
    this.#heldCount++
  }

  async #win(lock: Lock): Promise<void> {
    const [quorums, owner] = [this.#quorums, this.#owner]
    await announce(quorums, lock, owner, lock.mode === MODE.read ? CONSISTENCY.quorum : this.#writeLevel)
    const rivals = (await conflictsOf(quorums, lock)).filter(({ lane }) => !lane.equals(owner.lane))
    if (rivals.length === 0) return
    const older = rivals.filter((rival) => isOlder(rival, owner))
    const outlast = async (intents: typeof rivals): Promise<void> => {
      await Promise.all(intents.map((intent) => this.#blockers.outlast(quorums.keyspace, intent)))
    }
    if (older.length > 0) throw new Restart("an older transaction has a lock", () => outlast(older))
    quorums.trace?.event("Waiting for the locks of younger transactions")
    await outlast(rivals)
  }
}
