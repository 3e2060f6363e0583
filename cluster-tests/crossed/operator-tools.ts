// The tools that maintain, save and move data.
import { expect } from "vitest"
import { isCopyOf } from "./client-tools.ts"
import { CrossedCluster, readAll, succeed } from "./crossed-cluster.ts"
import { CATCH_UP, CREATE, FILL, KEYSPACE, KINDS, TABLES, script } from "./kinds.ts"
import { type Tool, allOf, hasRows } from "./tool.ts"

interface TableStats {
  readonly keyspaces: readonly { readonly tables: readonly { readonly name: string }[] }[]
}

export const OPERATOR_TOOLS: readonly Tool[] = [
  {
    name: "nodetool",
    async run(cluster) {
      const names = KINDS.map(({ name }) => name)
      for (const verb of ["flush", "compact", "verify", "scrub", "cleanup", "repair"])
        await cluster.nodetool(verb, KEYSPACE, ...names)
      const listed = async (name: string): Promise<string[]> => {
        const { keyspaces } = await cluster.post<TableStats>(`/operations/tablestats?name=${name}`)
        return keyspaces[0]!.tables.map((table) => `${KEYSPACE}.${table.name}`).sort()
      }
      const all = await listed(KEYSPACE)
      return allOf(hasRows(await readAll(cluster.client)), async ({ name }) => {
        const stored = all.filter((each) => each.split("$")[0] === `${KEYSPACE}.${name}`)
        expect(await listed(`${KEYSPACE}.${name}`)).toEqual(stored)
        for (const verb of ["flush", "snapshot"]) {
          const path = `/operations/${verb}?keyspace=${KEYSPACE}&table=${name}&tag=${name}`
          expect((await cluster.post<{ tables: string[] }>(path)).tables.sort()).toEqual(stored)
        }
      })
    },
  },
  {
    name: "snapshot, TRUNCATE and nodetool import",
    async run() {
      await using target = await CrossedCluster.start("target")
      await target.shell(CREATE + FILL)
      await target.nodetool("snapshot", "-t", "saved", KEYSPACE)
      const load = (table: string): Promise<unknown> =>
        target.post(`/operations/import?keyspace=${KEYSPACE}&table=${table}&snapshot=saved`)
      await expect(load("transactional")).rejects.toThrow("a transactional table must be empty")
      await expect(load("staged")).rejects.toThrow("is a view")
      const names = TABLES.map(({ name }) => name)
      await target.shell(script(names.map((name) => `TRUNCATE ${KEYSPACE}.${name}`)))
      for (const name of names) await load(name)
      await target.shell(`CREATE TABLE ${KEYSPACE}.copied (id int PRIMARY KEY, region int);`)
      await target.nodetool("import", "--from", "shops", KEYSPACE, "copied", "saved")
      expect((await target.client.execute(`SELECT * FROM ${KEYSPACE}.copied`)).rows).toHaveLength(2)
      await target.shell(CATCH_UP)
      return hasRows(await readAll(target.client))
    },
  },
  {
    name: "backup and restore",
    async run(cluster) {
      await succeed("backup", "-h", cluster.address, cluster.path("backup"))
      await using target = await CrossedCluster.start("target")
      await succeed("restore", "-h", target.address, cluster.path("backup"))
      return await isCopyOf(cluster, target)
    },
  },
  {
    name: "restore --keyspace --as",
    async run(cluster) {
      await using target = await CrossedCluster.start("target")
      for (const [from, keyspace, as] of [
        [cluster, KEYSPACE, "other"],
        [target, "other", KEYSPACE],
      ] as const) {
        await succeed("backup", "-h", from.address, target.path(as))
        await succeed("restore", "-h", target.address, target.path(as), "--keyspace", keyspace, "--as", as)
      }
      await target.shell("DROP KEYSPACE other;")
      return await isCopyOf(cluster, target)
    },
  },
  {
    name: "import",
    async run(cluster) {
      await using target = await CrossedCluster.start("target")
      const state = target.path("import.json")
      await succeed("import", "--from", cluster.address, "--to", target.address, "--state", state, "--verify")
      // The import warns that it leaves the mode out, and an ordinary table cannot have serial_scans.
      return await isCopyOf(cluster, target, (text) =>
        text.replaceAll(/\n    AND (transactional_mode = 'full'|serial_scans = true)/g, ""),
      )
    },
  },
]
