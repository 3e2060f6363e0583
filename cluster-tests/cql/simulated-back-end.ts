// A back end that runs golden files on simulated nodes with the real storage engine. Clients speak the native protocol
// to each node's server through function calls instead of sockets.
import { DEFAULT_DIALECT, type DialectName } from "../../data/schema/dialect.ts"
import type { ByteConnection } from "../../runtime/byte-listener.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { run as password } from "../../node/security/password-job.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { SLOW_DISK } from "../../simulation/cluster/environment.ts"
import type { ResponseText } from "../../simulation/client/response-text.ts"
import { CqlClient, type Login } from "../../simulation/client/cql-client.ts"
import type { BackEnd, FaultCommands } from "./golden-run.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/support/internal-sizes.ts"

const SETTLE_STEP_MS = 20
const MAX_SETTLE_STEPS = 3000

export interface SimulatedBackEndOptions {
  readonly seed: number
  readonly nodes: number
  readonly replicationFactor: number
  /** Flushes all memtables after every write, so that reads are served from SSTables. */
  readonly flushAfterWrites: boolean
  readonly dialect?: DialectName
  /** The setting materialized_view_extensions_enabled. Defaults to false. */
  readonly hasViewExtensions?: boolean
  /**
   * The sizes of internal pages, chunks and batches. Defaults to the production sizes. See
   * simulation/cluster/shrunken-sizes.ts.
   */
  readonly sizes?: InternalSizes
  /** Makes SSTable reads take the code path for a slow disk. */
  readonly slowDisk?: boolean
  /** Enables authentication and authorisation. */
  readonly logins?: boolean
  /** Receives the errors that nodes log. If unset, a logged error fails the run. */
  readonly onError?: (line: string) => void
}

export class SimulatedBackEnd implements BackEnd {
  readonly nodes: number
  readonly replicationFactor: number
  readonly faults: FaultCommands
  /** Exposed for tests that inspect a node's internals. */
  readonly cluster: SimulatedCluster
  readonly #flushAfterWrites: boolean
  readonly #clients = new Map<number, CqlClient>()

  private constructor(cluster: SimulatedCluster, options: SimulatedBackEndOptions) {
    this.cluster = cluster
    this.nodes = options.nodes
    this.replicationFactor = options.replicationFactor
    this.#flushAfterWrites = options.flushAfterWrites
    this.faults = {
      partition: (groups) => cluster.partition(...groups),
      heal: () => cluster.heal(),
      kill: (node) => {
        this.#clients.delete(node)
        cluster.kill(node)
      },
      restart: (node) => cluster.restart(node),
      flush: () => this.#flush(),
    }
  }

  static async start(options: SimulatedBackEndOptions): Promise<SimulatedBackEnd> {
    const { seed, nodes, onError, hasViewExtensions = false, logins = false, sizes = DEFAULT_SIZES } = options
    const security = { ...OPEN, hasLogins: true, hasPermissions: true, superuserPassword: "cassandra", hashRounds: 4 }
    const configure = (): Partial<NodeConfig> => ({
      dialect: options.dialect ?? DEFAULT_DIALECT.name,
      hasViewExtensions,
      sizes,
      ...(logins ? { security } : {}),
    })
    const cluster = await SimulatedCluster.start({
      seed,
      nodes,
      simulation: { bodies: { password } },
      configure,
      storeOptions: options.slowDisk === true ? SLOW_DISK : {},
      ...(onError === undefined ? {} : { onError }),
    })
    return new SimulatedBackEnd(cluster, options)
  }

  async client(node: number): Promise<CqlClient> {
    const known = this.#clients.get(node)
    if (known !== undefined) return known
    const client = await this.#connect(node)
    this.#clients.set(node, client)
    return client
  }
  login(login: Login): Promise<CqlClient> {
    return this.#connect(1, login)
  }

  async #connect(node: number, login?: Login): Promise<CqlClient> {
    const { protocol } = this.cluster.node(node).parts
    const client: CqlClient = new CqlClient((bytes) => handlers.data(bytes))
    const handlers = protocol.accept(connectionTo(client))
    await this.wait(client.start(login))
    return client
  }

  wait<T>(work: Promise<T>): Promise<T> {
    return this.cluster.wait(work)
  }
  nowSeconds(): number {
    return Math.floor(this.cluster.simulation.clock.nowMicros() / 1e6)
  }
  sleep(ms: number): Promise<void> {
    return this.cluster.sleep(ms)
  }

  /**
   * Waits until no view update is pending and every view and index is built. Returns at once if a node is down, and
   * gives up after MAX_SETTLE_STEPS.
   */
  async settled(): Promise<void> {
    for (let step = 0; !this.#isSettled() && step < MAX_SETTLE_STEPS; step++) await this.sleep(SETTLE_STEP_MS)
  }

  async settle({ kind }: ResponseText): Promise<void> {
    if (kind !== "void" && kind !== "schema") return
    await this.settled()
    if (kind === "void" && this.#flushAfterWrites) await this.#flush()
  }

  #isSettled(): boolean {
    const { running, state } = this.cluster
    if (running.length < this.nodes) return true
    const { schema, viewBuilds, epoch } = state
    const views = schema.keyspaces.flatMap(({ tables }) =>
      tables.flatMap(({ view, id, indexes = [] }) => [
        ...(view === null ? [] : [id]),
        ...indexes.map((index) => index.id),
      ]),
    )
    const isBuilt = (view: number, node: number): boolean =>
      viewBuilds.some((build) => build.view === view && build.node === node && build.status === "SUCCESS")
    return running.every(
      ({ node, views: { pending }, metadata }) =>
        pending === 0 && metadata.current().epoch === epoch && views.every((view) => isBuilt(view, node)),
    )
  }

  async #flush(): Promise<void> {
    await this.wait(Promise.all(this.cluster.running.map(({ store }) => store.flush())))
  }
}

/** Returns the server's end of an in-memory connection to `client`. */
function connectionTo(client: CqlClient): ByteConnection {
  return {
    remote: "127.0.0.1:50000",
    write: (bytes: Uint8Array) => {
      client.received(bytes as Buffer)
      return true
    },
    pause: () => undefined,
    resume: () => undefined,
    end: () => client.closed(),
    destroy: () => client.closed(),
  }
}
