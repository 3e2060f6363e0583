// The tools with which users test their applications. Each starts its own cluster.
import { readFileSync, writeFileSync } from "node:fs"
import { Client } from "cassandra-driver"
import { expect } from "vitest"
import type { Report } from "../../cli/chaos/report/report.ts"
import { startCluster } from "../../simulation/embedded/start-cluster.ts"
import { LAUNCHER } from "../processes/launcher.ts"
import { NODE_OPTIONS, readAll, succeed } from "./crossed-cluster.ts"
import { CREATE, FILL, KEYSPACE, KINDS, VIEWS, script, ofEach } from "./kinds.ts"
import { INTERNAL_NAME, type Tool, allOf, hasRows } from "./tool.ts"

export const TESTING_TOOLS: readonly Tool[] = [
  {
    name: "startCluster: reset() and activity()",
    async run() {
      await using cluster = await startCluster({
        nodes: 2,
        activity: true,
        schema: CREATE + FILL,
      })
      const client = new Client({ ...cluster.clientOptions, socketOptions: { readTimeout: 90_000 } })
      try {
        await cluster.reset()
        const emptied = await readAll(client)
        await cluster.execute(FILL)
        const updated = (await cluster.activity()).flatMap(({ viewUpdates }) => viewUpdates.map(({ view }) => view))
        expect(updated).toContain(`${KEYSPACE}.staged`)
        expect(updated.join()).not.toMatch(INTERNAL_NAME)
        return allOf(hasRows(await readAll(client)), ({ name }) => {
          // A total always has a row.
          expect(emptied[name]!.slice(1)).toEqual({ whole: [",0"], subtotals: ["3,"] }[name] ?? [])
        })
      } finally {
        await client.shutdown()
      }
    },
  },
  {
    name: "chaos",
    async run(cluster) {
      const path = (name: string): string => cluster.path(`chaos-${name}`)
      const exports = KINDS.map(({ name }) => `COPY ${name} TO '${path(name)}' WITH HEADER = true`)
      writeFileSync(path("init.cql"), CREATE)
      writeFileSync(path("client.cql"), `CONSISTENCY QUORUM;\n${FILL}${script(exports)}`)
      const options = NODE_OPTIONS.map((word) => `--node-option=${word}`)
      const files = ["--init", path("init.cql"), "--report", path("report")]
      const shell = [process.execPath, LAUNCHER, "shell", "--request-timeout=90", "-f", path("client.cql")]
      const command = ["sh", "-c", 'exec "$@" "$BELVEDERE_HOST" "$BELVEDERE_PORT"', "sh", ...shell]
      const output = await succeed("chaos", "--json", "--seed", "1", ...options, ...files, "--", ...command)
      // Only a refresh brings the views "refreshed" and "versioned" up to date.
      const convergence = { state: "converged", verifiedViews: VIEWS.length - 2 }
      expect((JSON.parse(output) as Report).runs).toMatchObject([{ findings: [], problems: [], convergence }])
      return hasRows(await ofEach(({ name }) => readFileSync(path(name), "utf8").trim().split(/\r?\n/)))
    },
  },
]
