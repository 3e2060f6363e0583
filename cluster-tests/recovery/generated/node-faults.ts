// Gives up to two nodes of the generated recovery workload (run.ts) a fault, and heals them as the manual says.
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { type Files, drawFile, drawFolder, filesIn, harmFile, harmFolder, replaceFile } from "./file-faults.ts"
import { type Ending, interrupted, start, stop } from "./processes.ts"
import { TABLES, noteLoss } from "./rows.ts"
import type { Site } from "./site.ts"
import { Manifest } from "../../../storage/directory/manifest.ts"

export class NodeFaults {
  readonly #site: Site
  readonly #earlier = new Map<Machine, Files[]>()
  /** The machine whose disk is given up. A second one would take the majority, which the operator workload covers. */
  #dead: Machine | null = null

  constructor(site: Site) {
    this.#site = site
  }

  /** Keeps the nodes' files, as the older copies of later faults. */
  remember(): void {
    for (const machine of this.#site.fleet.serving)
      this.#earlier.set(machine, [...(this.#earlier.get(machine) ?? []), this.#filesOf(machine)])
  }

  async add(): Promise<void> {
    const site = this.#site
    const { fleet, harmed } = site
    const machine = site.anyNode()
    harmed.add(machine)
    if (this.#dead === null && site.oneIn(6)) return this.#giveUp(machine)
    // Half of the faults hit the rows that the model checks.
    const folder = site.oneIn(2)
      ? `data/tables/${fleet.snapshot.schema.table("ks", site.pick(["wide", ...TABLES]))!.id}/`
      : ""
    const how = site.pick(["kill", "stop", "drain", ...(folder === "" ? [] : [null, null])] as const)
    if (how !== null) await stop(site, machine, how)
    // After a crash, nothing records how far the commit log had come. Its loss is then a power failure.
    const paths = [...this.#filesOf(machine).keys()].filter(
      (path) => path.startsWith(folder) && !(how === "kill" && path.includes("commitlog")),
    )
    const undo = paths.length === 0 ? null : this.#harm(machine, drawFile(site, paths), how)
    if (how !== null) await this.#startAgain(machine, undo)
    else if (site.oneIn(2)) await site.refusal(site.nodetool(machine, "verify"))
  }

  #harm(machine: Machine, file: string, how: Ending | null): () => void {
    const site = this.#site
    const { fleet } = site
    const peer = fleet.machines.filter((other) => other !== machine).map((other) => this.#filesOf(other))
    const older = this.#earlier.get(machine) ?? []
    const victim = { disk: fleet.diskOf(machine), root: machine.name, older, peer }
    const folder = how !== null && site.oneIn(2) ? drawFolder(site, file) : null
    // An older store also has an older commit log.
    const isAllowed = folder !== null && !(how === "kill" && folder === "data")
    return isAllowed ? harmFolder(site, { ...victim, path: folder }) : harmFile(site, { ...victim, path: file })
  }

  /** A node that refuses to start must have changed nothing, so that it starts once its file is back. */
  async #startAgain(machine: Machine, undo: (() => void) | null): Promise<void> {
    const site = this.#site
    const refusal = await start(site, machine)
    if (refusal === null) return
    const disk = site.fleet.diskOf(machine)
    const [, spare] = /spare copy, (\S+)\.spare/.exec(refusal) ?? []
    if (spare === undefined && this.#dead === null && site.oneIn(2)) return this.#giveUp(machine)
    site.note(spare === undefined ? "  put the file back" : "  copy the spare")
    if (spare === undefined) undo?.()
    else replaceFile(disk, spare, Buffer.from(disk.contents(`${spare}.spare`)))
    const again = await start(site, machine)
    if (again !== null) site.fail(`${machine.name} does not start with its file back: ${again}`)
  }

  async #giveUp(machine: Machine): Promise<void> {
    const { fleet } = this.#site
    this.#site.note(`FAULT the disk of ${machine.name} is lost`)
    await this.#site.clock.sleep(1)
    fleet.kill(machine)
    this.#dead = machine
    const { node } = this.#memberAt(machine)!
    await this.#site.until(() => fleet.serving.every((other) => !fleet.partsOf(other).heartbeats.isAlive(node)))
  }

  async heal(): Promise<void> {
    const site = this.#site
    const { fleet, harmed } = site
    site.note("heal")
    const survivors = fleet.serving
    await interrupted(site, () => this.#replaceDead(), survivors)
    for (const machine of survivors.filter((each) => harmed.has(each)))
      for (const keyspace of ["ks", "system"])
        await site.persist("verify", () => site.nodetool(machine, "verify", { keyspace }))
    for (let round = 0; !(await site.until(() => this.#unhealed() === null, 200 * round)); round++) {
      if (round === 30) site.fail(`the cluster does not heal: ${this.#unhealed()}`)
      for (const machine of fleet.machines) if (machine.clock === null) fleet.start(machine)
      for (const machine of fleet.serving.filter((each) => each.store!.damage!.tables.size > 0))
        await interrupted(site, () => this.#refill(machine, round), round === 0 ? survivors : [])
    }
    harmed.clear()
  }

  async #replaceDead(): Promise<void> {
    const [site, dead] = [this.#site, this.#dead]
    if (dead === null) return
    const { fleet } = site
    const { hostId } = this.#memberAt(dead)!
    const verb = fleet.machines.length > 3 ? site.pick(["replace", "removenode", "assassinate"]) : "replace"
    site.note(`${verb} ${dead.name}`)
    this.#dead = null
    fleet.retire(dead)
    if (verb === "replace") {
      const machine = fleet.add("dc1")
      machine.options = { replace: hostId }
      return fleet.start(machine)
    }
    await site.persist(verb, async () => {
      const member = this.#memberAt(dead)
      if (member !== undefined && member.lost === undefined)
        await site.nodetool(site.anyNode(), verb, { host: hostId, address: dead.address })
    })
  }

  /** The first attempt sometimes has little room. The operator accepts a loss only after two faults, and when asked to. */
  async #refill(machine: Machine, round: number): Promise<void> {
    const site = this.#site
    const disk = site.fleet.diskOf(machine)
    const isTight = round === 0 && site.oneIn(4)
    site.note(`refill ${machine.name}${isTight ? " with little room" : ""}`)
    if (isTight) disk.capacityBytes = disk.usedBytes + site.random.below(128 << 10)
    const refusal = await site.refusal(site.nodetool(machine, "refill"))
    disk.capacityBytes = null
    if (refusal?.includes("disk space") === true && machine.store !== null && this.#hasStreamedFiles(machine))
      site.fail("a refill without room leaves its partial copy")
    const isInDoubt = site.fleet.snapshot.damage.all.some(({ cause }) => cause === "doubt")
    if (site.harmed.size < 2 || round < 3 || !(isInDoubt || refusal?.includes("--accept-loss") === true)) return
    site.note(`refill ${machine.name} --accept-loss`)
    noteLoss(Object.values(site.rows).flat())
    site.hasAcceptedLoss = true
    await site.refusal(site.nodetool(machine, "refill", { "accept-loss": "" }))
  }

  /** Clients write and flush meanwhile, so the number of files says nothing. */
  #hasStreamedFiles(machine: Machine): boolean {
    const { state } = Manifest.open(this.#site.fleet.diskOf(machine), `${machine.name}/data/manifest`)
    return state.tables.some(({ damage }) => (damage?.refill?.files.length ?? 0) > 0)
  }

  #unhealed(): string | null {
    const { serving, machines, snapshot, cluster } = this.#site.fleet
    const [mark] = cluster.running.flatMap(({ parts }) => parts.damage!.all())
    if (mark !== undefined) return mark.message
    if (snapshot.move !== null) return `a movement does not end: ${JSON.stringify(snapshot.move.failures)}`
    if (serving.length < machines.length || snapshot.nodes.size !== machines.length) return "a member does not serve"
    return cluster.isStable ? null : "the nodes disagree"
  }

  #memberAt({ address }: Machine) {
    return [...this.#site.fleet.snapshot.nodes.values()].find(({ listenAddress }) => listenAddress === address)
  }

  #filesOf(machine: Machine): Files {
    return filesIn(this.#site.fleet.diskOf(machine), machine.name)
  }
}
