// Keys that an older release would misread, or would store in another form, while such a release is a member.
import { beforeAll, expect, test, vi } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster.ts"
import type { ClientResult } from "../../simulation/simulated-client.ts"

let cluster: SimulatedCluster
const ask = (text: string): Promise<ClientResult> => cluster.wait(cluster.client(1).query(text))

beforeAll(async () => {
  cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  await ask("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
})

async function beforeUpgrade(work: () => Promise<unknown>): Promise<void> {
  const outdated = vi.spyOn(cluster.node(1).metadata, "outdatedMember").mockReturnValue(cluster.state.nodes[0] ?? null)
  await work().finally(() => outdated.mockRestore())
}

test("a clustering whose size does not fit 16 bits is refused until every node is upgraded", async () => {
  const long = `'${"x".repeat(65_532)}'`
  const insert = `INSERT INTO ks.t (k, c) VALUES (1, ${long})`
  const writes = [insert, `${insert} IF NOT EXISTS`, `BEGIN BATCH ${insert} APPLY BATCH`]
  await ask("CREATE TABLE ks.t (k int, c text, PRIMARY KEY (k, c))")
  await beforeUpgrade(async () => {
    for (const text of [...writes, ...[">", "<"].map((sign) => `DELETE FROM ks.t WHERE k = 1 AND c ${sign} ${long}`)]) {
      await expect(ask(text)).rejects.toThrow("requires every node to be upgraded")
    }
    await ask(insert.replace("xx", "x"))
  })
  await ask(insert)
  expect((await ask("SELECT c FROM ks.t")).rows.map(([c]) => c?.length)).toEqual([65_531, 65_532])
})
