// The tools that reach several nodes through one address. Each row has one replica, so a missed node loses rows.
import { expect } from "vitest"
import { CrossedCluster, readAll, succeed } from "./crossed-cluster.ts"
import { CATCH_UP, KEYSPACE, TABLES, script } from "./kinds.ts"
import { type Tool, allOf, hasRows } from "./tool.ts"

export const MACHINE_TOOLS: readonly Tool[] = [
  {
    name: "restore, nodetool --machine and backup, on a machine with two nodes",
    async run(cluster) {
      await using machine = await CrossedCluster.startMachine()
      await succeed("backup", "-h", cluster.address, machine.path("source"))
      await succeed("restore", "-h", machine.address, machine.path("source"), "--replication-factor", "1")

      await machine.nodetool("--machine", "snapshot", "-t", "saved", KEYSPACE)
      await machine.shell(script(TABLES.map(({ name }) => `TRUNCATE ${KEYSPACE}.${name}`)))
      for (const { name } of TABLES) await machine.nodetool("import", "--machine", KEYSPACE, name, "saved")
      await machine.shell(CATCH_UP)
      const imported = await readAll(machine.client)

      expect(await succeed("backup", "-h", machine.address, machine.path("own"))).toContain("of 2 nodes")
      await machine.shell(`DROP KEYSPACE ${KEYSPACE};`)
      await succeed("restore", "-h", machine.address, machine.path("own"), "--keyspace", KEYSPACE)
      return allOf(hasRows(imported), hasRows(await readAll(machine.client)))
    },
  },
]
