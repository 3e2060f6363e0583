import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ClusterFaults } from "../../node/faults/cluster-faults.ts"
import { placementOf } from "../../node/members/local-layout.ts"
import { SimulatedTestbed } from "../../simulation/testbeds/simulated-testbed.ts"
import { createTables, operate, run } from "../simulated/members.ts"

test.each(["corrupt", "lose"])("%s damages a live file for good, and leaves its snapshot intact", async (verb) => {
  const bed = new SimulatedTestbed({ seed: 1, nodes: 3, warned: () => undefined })
  const { cluster } = bed
  const damage = (table = "ks.t") => cluster.wait(bed.faults.add([verb, "node3", table]))
  const insert = (k: number) => run(cluster, 1, `INSERT INTO ks.t (k) VALUES (${k})`, CONSISTENCY.all)
  await cluster.wait(bed.begin())
  await createTables(cluster, 3)
  await expect(damage("ks.none")).rejects.toThrow("there is no stored table ks.none")
  await expect(damage()).rejects.toThrow("node3 has no intact data of ks.t")

  await insert(1)
  await operate(cluster, 3, "snapshot", { keyspace: "ks", tag: "before" })
  await insert(2)
  const storage = cluster.node(3).store.operations!
  const { id } = storage.listSnapshots().find(({ table }) => table.name === "t")!.table
  const { path } = storage.sstableStats(id)[0]!
  const disk = cluster.simulation.disk(3)
  const intact = Buffer.from(disk.contents(path))
  // The second fault finds no intact file, so it flushes.
  const files = (await cluster.wait(Promise.all([1, 2].map(() => bed.faults.add([verb, "node3", "ks.t"]))))).map(
    ({ file }) => file,
  )
  expect(await cluster.wait(bed.faults.heal())).toBe(0)
  const damaged = (await cluster.wait(storage.verify([id]))).filter(({ problem }) => problem !== null)
  expect(damaged.map((file) => file.path).sort()).toEqual(files)
  expect(disk.contents(path.replace("/tables/", "/snapshots/before/"))).toEqual(intact)

  cluster.kill(3)
  await expect(damage()).rejects.toThrow("node3 is not running")
})

test("a data centre loses a file on each of its nodes, and an error names the files that are already lost", async () => {
  const configure = (node: number) => placementOf({ dataCenters: 2, racks: 1 }, node - 1)
  const bed = new SimulatedTestbed({ seed: 1, nodes: 3, warned: () => undefined, configure })
  const { cluster } = bed
  const damage = () => cluster.wait(bed.faults.add(["lose", "datacenter1", "ks.t"]))
  await cluster.wait(bed.begin())
  await createTables(cluster, 3)
  await run(cluster, 1, "INSERT INTO ks.t (k) VALUES (1)", CONSISTENCY.all)
  expect((await damage()).file).toMatch(/^node1\/\S+, node3\/\S+$/)
  await run(cluster, 1, "INSERT INTO ks.t (k) VALUES (2)", CONSISTENCY.all)
  cluster.kill(3)
  await expect(damage()).rejects.toThrow("node3 is not running; already damaged: node1/")
})

test("a node that takes faults only through its admin port keeps its files", async () => {
  const place = { name: "node1", dataCenter: "datacenter1", address: "127.0.0.1", listenPort: 0, adminPort: 0 }
  const faults = new ClusterFaults([{ ...place, takesFaults: true, isPaused: false, resume() {} }])
  await expect(faults.add(["lose", "node1", "ks.t"])).rejects.toThrow("only in a local or simulated cluster")
})
