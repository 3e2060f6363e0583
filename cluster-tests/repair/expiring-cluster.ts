// A simulated cluster for tests of the disk space that expired rows take. Its keyspace ks is on every node.
import { createHash } from "node:crypto"
import { CONSISTENCY } from "../../cql/errors.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate } from "../simulated/members.ts"
import { type Values, ViewSession } from "../simulated/view-session.ts"

export const GRACE = "gc_grace_seconds = 10800"
export const BY_G = "CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t WHERE g IS NOT NULL PRIMARY KEY (g, k, at)"

export function windowsOf(hours: number): string {
  return `{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', 'compaction_window_size': ${hours}}`
}

export class ExpiringCluster extends ViewSession {
  #written = 0

  /** Starts the nodes with the empty table ks.t, whose rows have this TTL. */
  static async create(nodes: number, ttlHours: number, compaction: string, options: Partial<ClusterOptions> = {}) {
    const configure = () => ({ hasViewExtensions: true, tokensPerNode: 2 })
    const session = new ExpiringCluster(await SimulatedCluster.start({ seed: 1, nodes, configure, ...options }))
    await session.run(
      `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${nodes}}`,
    )
    await session.run(`CREATE TABLE ks.t (k int, at int, g int, v blob, PRIMARY KEY (k, at))
      WITH default_time_to_live = ${3600 * ttlHours} AND ${GRACE} AND compaction = ${compaction}`)
    return session
  }

  /** Inserts new rows with values that do not compress. Rejects if a write is refused. */
  async insert(rows: number, valueBytes: number, using = ""): Promise<void> {
    const writes = Array.from({ length: rows }, () => {
      const at = this.#written++
      const value = createHash("shake256", { outputLength: valueBytes }).update(String(at)).digest("hex")
      const text = `INSERT INTO ks.t (k, at, g, v) VALUES (${at % 20}, ${at}, ${at % 97}, 0x${value}) ${using}`
      return this.send(text, { consistency: CONSISTENCY.quorum })
    })
    await this.cluster.wait(Promise.all(writes))
  }

  async flush(): Promise<void> {
    await this.cluster.sleep(200)
    for (const { node } of this.cluster.running) await operate(this.cluster, node, "flush", { keyspace: "ks" })
  }

  /** Skips time in steps, and lets the nodes repair and compact after each. */
  async pass(hours: number, stepHours = 1): Promise<void> {
    for (; hours > 0; hours -= stepHours) {
      this.cluster.simulation.scheduler.jump(stepHours * 3600e6)
      await this.cluster.sleep(3000)
    }
  }

  /** The size of the table's SSTables on the running node that has most. */
  bytesOf(name: string): number {
    const { id } = this.cluster.table("ks", name)
    return Math.max(...this.cluster.running.map(({ store }) => store.stats(id).diskBytes))
  }

  deadData(): Promise<Values[]> {
    return this.rows("SELECT table_name, cause FROM system_views.dead_data WHERE keyspace_name = 'ks'")
  }
}
