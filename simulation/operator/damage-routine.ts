// The supervisor's routine (supervisor.ts) for damaged files.
//
//   situation                                      action
//   the fault of a damaged node has ended          verify, then refill. The node sometimes crashes meanwhile
//   refill finds too few complete replicas         refill --accept-loss. If QUORUM tolerates the damage, the run fails
//   a lost quorum leaves transactions in doubt     refill --accept-loss
//
// A node whose files were not damaged gets no command, because it must refill the ranges that it gains by itself.
import { quorum } from "../../coordinator/cluster/consistency.ts"
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import { isKeyIn, placementOf } from "./numbers.ts"
import type { World } from "./world.ts"

const RETRY_MS = 500

interface Damage {
  readonly hostId: string
  /** Whether the fault still lasts, so that the operator does nothing about it. */
  isIgnored: boolean
  isVerified: boolean
  /** Whether at all times, the other replicas were intact and intersected every quorum. */
  isTolerable: boolean
  notBeforeMs: number
  /** Null if the last refill succeeded. */
  lastRefusal: string | null
}

export class DamageRoutine {
  readonly #world: World
  readonly #random: Random
  readonly #damaged = new Map<Machine, Damage>()

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  /** The machines whose damage is not healed yet. */
  get machines(): Machine[] {
    return [...this.#damaged.keys()]
  }

  /** Describes a reachable node that should have healed, or is null if there is none. */
  get unfinished(): string | null {
    const { fleet } = this.#world
    for (const machine of fleet.serving.filter(({ isCutOff }) => !isCutOff)) {
      const damage = this.#damaged.get(machine)
      const [mark] = fleet
        .partsOf(machine)
        .damage.own()
        .filter(({ cause }) => damage?.isIgnored !== true || cause === "gained")
      if (damage?.isIgnored === false) return `${machine.name} does not heal: ${damage.lastRefusal ?? mark?.message}`
      if (mark !== undefined) return mark.message
    }
    return null
  }

  /** Records that a file of the machine is damaged. Returns a function that has the operator attend to it. */
  add(machine: Machine): () => void {
    const isTolerable = this.#damaged.get(machine)?.isTolerable ?? true
    const damage = {
      hostId: machine.hostId,
      isIgnored: true,
      isVerified: false,
      isTolerable,
      notBeforeMs: 0,
      lastRefusal: "no refill has ended",
    }
    this.#damaged.set(machine, damage)
    return () => void (damage.isIgnored = false)
  }

  reconcile(): void {
    const { fleet, model, nowMs } = this.#world
    for (const [machine, damage] of this.#damaged) {
      damage.isTolerable &&= this.#isTolerable()
      const isHealed = damage.isVerified && damage.notBeforeMs !== Infinity && machine.store?.damage.tables.size === 0
      if (isHealed || machine.hostId !== damage.hostId || !fleet.machines.includes(machine)) {
        this.#damaged.delete(machine)
        model.damagedCopies.delete(damage.hostId)
      } else if (!damage.isIgnored && nowMs >= damage.notBeforeMs && fleet.serving.includes(machine)) {
        void this.#heal(machine, damage)
      }
    }
  }

  /** Unlocks the transactions that are in doubt, if the loss of a quorum explains them. */
  acceptDoubt(): void {
    const { fleet, model } = this.#world
    for (const machine of fleet.serving) {
      const marks = fleet.partsOf(machine).damage.own()
      if (!marks.some(({ cause }) => cause === "doubt") || !model.hasLostQuorum) continue
      this.#world.note(`  refill ${machine.name} --accept-loss, for transactions in doubt`)
      void fleet.control(machine, "refill", { "accept-loss": "true" })
    }
  }

  /** How many replicas may lack an acknowledged write. */
  get #outsideQuorum(): number {
    const replication = this.#world.fleet.snapshot.replication("ks")
    const { factor } = replication.readers ?? replication
    return factor - quorum(factor)
  }

  #isTolerable(): boolean {
    const {
      fleet: { snapshot },
      lostHosts,
    } = this.#world
    return (
      this.#damaged.size === 1 &&
      ![...snapshot.nodes.values()].some(({ hostId }) => lostHosts.has(hostId)) &&
      !snapshot.damage.all.some(({ cause }) => cause === "gained") &&
      snapshot.ranges("ks").every(({ placement }) => placement.read.length - 1 > this.#outsideQuorum)
    )
  }

  async #heal(machine: Machine, damage: Damage): Promise<void> {
    const world = this.#world
    const { fleet } = world
    damage.notBeforeMs = Infinity
    let refusal = damage.isVerified ? null : await verify(world, machine)
    damage.isVerified = refusal === null
    if (refusal === null && oneIn(this.#random, 4)) this.#crashSoon(machine, damage)
    refusal ??= await fleet.control(machine, "refill")
    if (refusal !== damage.lastRefusal) world.note(`  refill ${machine.name}${refusal === null ? "" : `: ${refusal}`}`)
    damage.lastRefusal = refusal
    if (refusal?.includes("--accept-loss") === true) await this.#acceptLoss(machine, damage, refusal)
    damage.notBeforeMs = world.nowMs + RETRY_MS
  }

  #crashSoon(machine: Machine, damage: Damage): void {
    const world = this.#world
    void world.sleep(this.#random.below(pick(this.#random, [50, 150, 500]))).then(() => {
      if (damage.notBeforeMs !== Infinity) return
      world.note(`  ${machine.name} crashes during its refill`)
      world.fleet.kill(machine)
    })
  }

  /** Exempts the marked rows whose other replicas that are complete and intact do not intersect every quorum. */
  async #acceptLoss(machine: Machine, damage: Damage, refusal: string): Promise<void> {
    const world = this.#world
    const {
      fleet,
      fleet: { snapshot },
      model,
      lostHosts,
    } = world
    if (damage.isTolerable && snapshot.damage.nodes.size <= 1)
      return world.fail(`${machine.name} cannot be refilled although it is the only damaged node: ${refusal}`)
    if (damage.isTolerable) return
    for (const row of model.rows) {
      const tables = [
        snapshot.schema.table("ks", row.table),
        row.table === "locks" ? snapshot.schema.table("system", "paxos") : null,
      ]
      for (const table of tables) {
        if (table === null || !isKeyIn(machine.store?.damage.rangesOf(table.id) ?? [], row.k)) continue
        const incomplete = snapshot.damage.of(table, "ks").filter(({ ranges }) => isKeyIn(ranges, row.k))
        const sources = placementOf(snapshot, row.k).read.filter((node) => {
          const hostId = snapshot.nodes.get(node)?.hostId ?? ""
          return (
            hostId !== machine.hostId &&
            !lostHosts.has(hostId) &&
            model.damagedCopies.get(hostId)?.(row) !== true &&
            !incomplete.some((mark) => mark.node === node)
          )
        })
        if (sources.length <= this.#outsideQuorum) row.exemption ??= "the operator accepted its loss"
      }
    }
    const failure = await fleet.control(machine, "refill", { "accept-loss": "true" })
    world.note(`  refill ${machine.name} --accept-loss${failure === null ? "" : `: ${failure}`}`)
  }
}

/** Has the node check all its SSTables. Resolves with null once it has, or with the reason for the failure. */
export async function verify({ fleet }: World, machine: Machine): Promise<string | null> {
  return (await fleet.operate(machine, "verify")) ?? fleet.operate(machine, "verify", { keyspace: "system" })
}
