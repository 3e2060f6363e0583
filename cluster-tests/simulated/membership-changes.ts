// Simulates an operator who changes the membership of a cluster, and a nemesis that kills nodes and cuts links at the
// same time. The operator repeats each command until it takes effect, as a real one would after losing the connection
// to a node.
import type { NodeConfig } from "../../node/settings/config.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import { startOperation } from "./members.ts"
import { pick } from "./random-views.ts"

const REPEAT_MS = 1000
const FAULTS = 8

export class MembershipChanges {
  cluster!: SimulatedCluster
  readonly done: string[] = []
  faults = 0
  readonly #environment: Environment
  readonly #keyspace: string
  /** The machines that are supposed to be running. */
  readonly #machines: Set<number>
  readonly #emptied = new Set<number>()
  #newest: number
  #copies: number

  private constructor(environment: Environment, keyspace: string) {
    this.#keyspace = keyspace
    this.#environment = environment
    this.#machines = new Set(environment.nodes)
    this.#newest = environment.nodes.length
    this.#copies = environment.knobs.copies
  }

  /** Starts the cluster. `keyspace` is the keyspace whose replication factor the operator changes. */
  static async start(
    environment: Environment,
    keyspace: string,
    config: Partial<NodeConfig> = {},
  ): Promise<MembershipChanges> {
    const changes = new MembershipChanges(environment, keyspace)
    const configure = (machine: number): Partial<NodeConfig> => ({
      ...config,
      tokensPerNode: environment.seed % 2 === 0 ? 1 : 3,
      seeds: [...changes.#machines].map(addressOf),
      ...(changes.#emptied.has(machine) ? { replace: addressOf(machine), begin: false } : {}),
    })
    changes.cluster = await environment.start({ warned: () => undefined, configure })
    return changes
  }

  get isWhole(): boolean {
    return [...this.#machines].every((machine) => this.cluster.isRunning(machine))
  }

  /** Whether each data centre keeps a quorum without any one node. */
  get toleratesOneDown(): boolean {
    return this.#copies >= 3
  }

  /** Appends the changes made so far and the current membership state to the error's message. */
  explained(error: unknown): unknown {
    const { move, voters, nodes } = this.cluster.state
    const members = nodes.map(({ node, state }) => `${node} ${state}`)
    if (error instanceof Error)
      error.message += `\nafter ${this.done.join(", ")}: ${JSON.stringify({ move, voters, members })}`
    return error
  }

  /** Makes one random membership change and waits for it to complete. */
  async change(random: Random): Promise<void> {
    const { cluster } = this
    const { nodes, voters } = cluster.state
    const { hostId, dataCenter, listenAddress, tokens } = pick(random, nodes)
    const machine = Number(listenAddress.split(".").at(-1))
    const member = () => cluster.state.nodes.find((node) => node.hostId === hostId)
    const isSpare = nodes.filter((node) => node.dataCenter === dataCenter).length > this.#copies
    // A node may be lost only if other nodes also hold its writes and its metadata votes.
    const mayBeLost = this.#copies > 1 && nodes.length >= 3 && voters.length >= 3
    const kind = pick(random, [
      "join",
      "alter",
      ...(tokens.length === 1 ? ["move"] : []),
      ...(isSpare ? ["decommission"] : []),
      ...(mayBeLost ? ["replace", "replace"] : []),
      ...(mayBeLost && isSpare ? ["removenode"] : []),
    ])
    this.done.push(`${kind} (machine ${machine})`)
    if (kind === "join") {
      this.#start(++this.#newest)
      await this.#until(() => cluster.state.nodes.length > nodes.length)
    } else if (kind === "alter") await this.#alter(random)
    else if (kind === "move") {
      const token = String(BigInt(random.uint32() | 0) * 2n ** 32n + 1n)
      await this.#until(
        () => member()?.tokens[0] === token,
        () => this.#command(machine, "move", { token }),
      )
    } else if (kind === "decommission") {
      await this.#until(
        () => member() === undefined,
        () => this.#command(machine, "decommission", {}),
      )
      await this.#until(() => cluster.state.move === null)
      this.#end(machine)
    } else {
      this.#end(machine)
      cluster.simulation.disk(machine).removeTree(`node${machine}`)
      this.#emptied.add(machine)
      if (kind === "replace") this.#start(machine)
      const remove = (): Promise<unknown> =>
        this.#command(pick(random, [...this.#machines]), "removenode", { host: hostId })
      await this.#until(() => member() === undefined, kind === "removenode" ? remove : undefined)
    }
    await this.#until(() => cluster.state.move === null)
  }

  /**
   * Injects faults while `shouldContinue` returns true. `ends` lists the ways in which a node may be stopped. A power
   * loss can lose acknowledged writes, because the commit log is synced only periodically.
   */
  async injectFaults(
    random: Random,
    shouldContinue: () => boolean,
    ends: readonly ("kill" | "powerLoss")[] = ["kill"],
  ): Promise<void> {
    const { cluster } = this
    const { simulation } = cluster
    for (let left = FAULTS; left > 0 && shouldContinue(); left--) {
      await simulation.clock.sleep(random.float() * 1500)
      const machine = pick(random, [...this.#machines])
      this.faults++
      if (random.below(2) === 0)
        cluster.partition(
          [machine],
          [...this.#machines].filter((other) => other !== machine),
        )
      else if (simulation.isRunning(machine)) cluster[ends[left % ends.length] ?? "kill"](machine)
      await simulation.clock.sleep(random.float() * 2500)
      cluster.heal()
      if (this.#machines.has(machine) && !simulation.isRunning(machine)) this.#start(machine)
    }
  }

  async #alter(random: Random): Promise<void> {
    const { cluster } = this
    const sizes = [...Map.groupBy(cluster.state.nodes, ({ dataCenter }) => dataCenter).values()].map(
      ({ length }) => length,
    )
    this.#copies = 1 + random.below(Math.min(3, ...sizes))
    const text = this.#environment.replicationText.replaceAll(/'\d+'/g, `'${this.#copies}'`)
    let isAnswered = false
    await this.#until(
      () => isAnswered,
      async () => {
        const machine = pick(random, [...this.#machines])
        if (!cluster.isRunning(machine)) return
        await cluster.client(machine).query(`ALTER KEYSPACE ${this.#keyspace} WITH replication = ${text}`)
        isAnswered = true
      },
    )
  }

  async #command(machine: number, verb: string, parameters: Record<string, string>): Promise<void> {
    if (this.cluster.isRunning(machine)) await startOperation(this.cluster, machine, verb, parameters)
  }

  async #until(isDone: () => boolean, attempt?: () => Promise<unknown>): Promise<void> {
    const { clock } = this.cluster.simulation
    for (let nextMs = 0; !isDone(); await clock.sleep(50)) {
      if (clock.monotonicMs() < nextMs) continue
      nextMs = clock.monotonicMs() + REPEAT_MS
      attempt?.().catch(ignoreRejection)
    }
  }

  /** Starts a node. If the cluster rejects it, it exits and is started again, as a process supervisor would do. */
  #start(machine: number): void {
    const { simulation } = this.cluster
    this.#machines.add(machine)
    this.cluster.startNode(machine).catch(async (error: unknown) => {
      ignoreRejection(error)
      this.cluster.kill(machine)
      await simulation.clock.sleep(REPEAT_MS)
      if (this.#machines.has(machine) && !simulation.isRunning(machine)) this.#start(machine)
    })
  }

  #end(machine: number): void {
    this.#machines.delete(machine)
    if (this.cluster.simulation.isRunning(machine)) this.cluster.kill(machine)
  }
}

function ignoreRejection(error: unknown): void {
  if (kindOfError(error) !== "expected") throw error
}

function addressOf(machine: number): string {
  return `10.0.0.${machine}`
}
