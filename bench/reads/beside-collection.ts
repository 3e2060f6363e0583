// Reads one column of a row that also has a set of 10,000 elements, beside a row whose set has 10.
import { strictEqual } from "node:assert"
import { types } from "cassandra-driver"
import type { ReadsWorkload } from "../reads-bench.ts"

const PER_WRITE = 100
const { one, quorum, all } = types.consistencies

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: true,
  async run(bench) {
    const sizes = [10, bench.scaled(10_000)]
    await bench.execute("CREATE TABLE bench.users (id int PRIMARY KEY, followers set<text>, name text)")
    for (const size of sizes) {
      await bench.execute(`INSERT INTO bench.users (id, name) VALUES (${size}, 'Ada')`)
      const query = `UPDATE bench.users SET followers = followers + ? WHERE id = ${size}`
      for (let first = 0; first < size; first += PER_WRITE) {
        const added = Array.from({ length: Math.min(PER_WRITE, size - first) }, (_, index) => `user ${first + index}`)
        await bench.client.execute(query, [added], { prepare: true, consistency: all })
      }
    }
    for (const place of bench.isCassandra ? ["memtable"] : ["memtable", "SSTable"]) {
      if (place === "SSTable") await bench.nodetool("flush")
      await bench.settle()
      for (const [level, consistency] of Object.entries({ ONE: one, QUORUM: quorum })) {
        for (const size of sizes) {
          const query = `SELECT name FROM bench.users WHERE id = ${size}`
          const what = `${size} elements, ${place}, ${level}`
          // Concurrent reads of the large row can time out on Cassandra.
          if (bench.isCassandra && size > 10) await bench.repeated(what, () => bench.execute(query, consistency))
          else await bench.concurrent(what, { query, values: "" }, consistency)
          strictEqual((await bench.execute(query, consistency))[0]?.["name"], "Ada")
        }
      }
    }
  },
}
