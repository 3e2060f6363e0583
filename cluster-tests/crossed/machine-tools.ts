// The tools that reach several nodes through one address. Each row has one replica, so a missed node loses rows.
import { expect } from "vitest"
import { CrossedCluster, readAll, succeed } from "./crossed-cluster.ts"
import { KEYSPACE, KINDS, type Kind, script } from "./kinds.ts"
import { type Tool, allOf, hasRows } from "./tool.ts"
import { sampled } from "../tiers/sample.ts"

/** The other columns take every kind through the same commands, so a few kinds suffice as the sample. */
const CHOSEN = sampled<readonly Kind[]>(
  KINDS.filter(({ name }) => ["sales", "transactional", "classic"].includes(name)),
  KINDS,
)
const TABLES = CHOSEN.filter(({ type }) => type === "TABLE")
const CATCH_UP = script([`USE ${KEYSPACE}`, ...CHOSEN.flatMap(({ type, fill }) => (type === "TABLE" ? [] : fill))])

export const MACHINE_TOOLS: readonly Tool[] = [
  {
    name: "restore, nodetool --machine and backup, on a machine with two nodes",
    kinds: CHOSEN,
    async run(cluster) {
      await using machine = await CrossedCluster.startMachine()
      await sampled<typeof restoreAll>(createChosen, restoreAll)(machine, cluster)

      await machine.nodetool("--machine", "snapshot", "-t", "saved", KEYSPACE)
      await machine.shell(script(TABLES.map(({ name }) => `TRUNCATE ${KEYSPACE}.${name}`)))
      for (const { name } of TABLES) await machine.nodetool("import", "--machine", KEYSPACE, name, "saved")
      await machine.shell(CATCH_UP)
      const imported = await readAll(machine.client, CHOSEN)

      expect(await succeed("backup", "-h", machine.address, machine.path("own"))).toContain("of 2 nodes")
      await machine.shell(`DROP KEYSPACE ${KEYSPACE};`)
      await succeed("restore", "-h", machine.address, machine.path("own"), "--keyspace", KEYSPACE)
      return allOf(hasRows(imported), hasRows(await readAll(machine.client, CHOSEN)))
    },
  },
]

async function restoreAll(machine: CrossedCluster, source: CrossedCluster): Promise<void> {
  await succeed("backup", "-h", source.address, machine.path("source"))
  await succeed("restore", "-h", machine.address, machine.path("source"), "--replication-factor", "1")
}

async function createChosen(machine: CrossedCluster): Promise<void> {
  await machine.shell(
    script([
      `CREATE KEYSPACE ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
      `USE ${KEYSPACE}`,
      ...CHOSEN.flatMap(({ create, fill }) => [...create, ...fill]),
    ]),
  )
}
