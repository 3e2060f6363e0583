// The tools that speak CQL: the shells, COPY, DESCRIBE and drivers.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect } from "vitest"
import { Connection } from "../../cli/client/connection.ts"
import { complete } from "../../cli/shell/input/completion.ts"
import { cqlsh, python } from "../clients/python.ts"
import { CrossedCluster, readAll } from "./crossed-cluster.ts"
import { CATCH_UP, CREATE, FILL, KEYSPACE, KINDS, type Kind, TABLES, VIEWS, script, ofEach } from "./kinds.ts"
import { type Check, INTERNAL_NAME, type Tool, allOf, hasRows } from "./tool.ts"

const SELECTS = forEach(KINDS, (name) => `SELECT * FROM ${name}`)

export const CLIENT_TOOLS: readonly Tool[] = [
  { name: "shell", run: async (cluster) => hasPrintedRows(await cluster.shell(SELECTS)) },
  {
    name: "the shell's completion",
    async run({ address }) {
      const timeouts = { connectTimeoutMs: 60_000, requestTimeoutMs: 90_000 }
      const connection = await Connection.open({ host: address, port: 9042, ...timeouts })
      const session = {
        keyspace: KEYSPACE,
        query: connection.query.bind(connection),
        connection: async () => connection,
      }
      const matches = await ofEach(({ name }) => complete(session, `SELECT * FROM ${name} WHERE `, ""))
      connection.close()
      return ({ name, csv }) => expect(matches[name]![0].map((word) => word.trim())).toEqual(csv[0]!.split(",").sort())
    },
  },
  { name: "cqlsh", run: async ({ address }) => hasPrintedRows((await cqlsh(address, 9042, SELECTS)).stdout) },
  {
    name: "PREVIEW",
    kinds: VIEWS,
    async run(cluster) {
      const statements = KINDS.map(({ name, type, create }) =>
        type === "TABLE" ? `SELECT * FROM ${name}` : `PREVIEW ${create[0]}`,
      )
      const check = await hasPrintedRows(await cluster.shell(script([`USE ${KEYSPACE}`, ...statements])))
      // A preview follows SQL, and so has the columns in the order of the select list.
      const { csv } = KINDS.find(({ name }) => name === "plain_sql")!
      return (kind) => check(kind.name === "classic" ? { ...kind, csv } : kind)
    },
  },
  {
    name: "COPY TO",
    async run(cluster) {
      const options = "HEADER = true AND BEGINTOKEN = '-9223372036854775807'"
      await cluster.shell(forEach(KINDS, (name) => `COPY ${name} TO '${cluster.path(name)}' WITH ${options}`))
      return hasRows(await ofEach(({ name }) => readFileSync(cluster.path(name), "utf8").trim().split(/\r?\n/)))
    },
  },
  {
    name: "COPY TO in cqlsh, and COPY FROM",
    async run(cluster) {
      const file = (name: string): string => `'${cluster.path(name)}.csv'`
      // Apache's COPY does not find views.
      await cqlsh(
        cluster.address,
        9042,
        forEach(TABLES, (name) => `COPY ${name} TO ${file(name)} WITH NUMPROCESSES = 1`),
      )
      await using target = await CrossedCluster.start("target")
      await target.shell(CREATE + forEach(TABLES, (name) => `COPY ${name} FROM ${file(name)}`) + CATCH_UP)
      return hasRows(await readAll(target.client))
    },
  },
  {
    name: "DESCRIBE",
    async run(cluster) {
      const { rows } = await cluster.client.execute(`DESCRIBE KEYSPACE ${KEYSPACE}`)
      await using target = await CrossedCluster.start("target")
      await target.shell(rows.map((row) => row["create_statement"]).join("\n") + FILL)
      return allOf(await isCopyOf(cluster, target), async (kind) => {
        expect(await cluster.definition(kind)).not.toMatch(INTERNAL_NAME)
      })
    },
  },
  {
    name: "the Node.js driver's metadata",
    async run({ client }) {
      await client.connect()
      await client.metadata.refreshKeyspace(KEYSPACE)
      return async ({ name, type, csv, from }) => {
        const found = await client.metadata[type === "TABLE" ? "getTable" : "getMaterializedView"](KEYSPACE, name)
        expect(found.columns.map((column) => column.name)).toEqual(expect.arrayContaining(csv[0]!.split(",")))
        if ("tableName" in found) expect(from).toContain(found.tableName)
        if ("whereClause" in found) expect(found.whereClause).not.toMatch(INTERNAL_NAME)
      }
    },
  },
  {
    name: "the Python driver's export",
    // Drivers do not know masks and transactional modes, in Cassandra either.
    kinds: KINDS.filter(({ name }) => !["masked", "transactional", "converted"].includes(name)),
    async run(cluster) {
      await using target = await CrossedCluster.start("target")
      const program = join(import.meta.dirname, "testdata/export_schema.py")
      const { stdout, stderr } = await python(program, [cluster.address, target.address, KEYSPACE])
      expect(stdout, stderr).not.toBe("")
      const errors = JSON.parse(stdout) as Record<string, string | null>
      expect(Object.keys(errors).sort()).toEqual(KINDS.map(({ name }) => name).sort())
      const loaded = KINDS.filter(({ name }) => errors[name] === null)
      const definitions = await ofEach((kind) => target.definition(kind), loaded)
      return async (kind) => {
        // These only rekey, so their export is the Cassandra-style view with the same rows.
        if (["plain_sql", "synchronous"].includes(kind.name))
          expect(definitions[kind.name]?.replace(kind.name, "classic")).toBe(definitions["classic"])
        else if (VIEWS.includes(kind) && !["classic", "filtered"].includes(kind.name))
          expect(errors[kind.name]).toContain("DESCRIBE")
        else expect(definitions[kind.name]).toBe(await cluster.definition(kind))
      }
    },
  },
]

/** Checks the target's rows, and that it has the source's definitions after `edit`. */
export async function isCopyOf(
  source: CrossedCluster,
  target: CrossedCluster,
  edit = (definition: string): string => definition,
): Promise<Check> {
  const definitions = await ofEach((kind) => target.definition(kind))
  return allOf(hasRows(await readAll(target.client)), async (kind) => {
    expect(definitions[kind.name]).toBe(edit(await source.definition(kind)))
  })
}

function forEach(kinds: readonly Kind[], statement: (name: string) => string): string {
  return script([`USE ${KEYSPACE}`, ...kinds.map(({ name }) => statement(name))])
}

async function hasPrintedRows(output: string): Promise<Check> {
  const results = output.split(/\(\d+ rows\)/).map((text) => text.split("\n").filter((line) => line.startsWith(" ")))
  const csvOf = (line: string): string => line.replaceAll(/ |null/g, "").replaceAll("|", ",")
  return hasRows(await ofEach((kind) => results[KINDS.indexOf(kind)]?.map(csvOf) ?? []))
}
