// Lists what a running local cluster exposes, for the public surface test: HTTP routes, JSON output, system columns,
// settings and metrics.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { type Client, types } from "cassandra-driver"
import { expect, onTestFinished } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { withClient } from "../release/installed.ts"
import { fieldLines } from "./json-fields.ts"

const ADMIN = `http://${FIRST_ADDRESS}:7199`
const AT_ALL = { consistency: types.consistencies.all, readTimeout: 120_000 }
const STATEMENTS = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c)) WITH cdc = true",
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c)",
  "INSERT INTO ks.t (k, c, v) VALUES (1, 1, 1) USING TTL 100000",
  "DELETE FROM ks.t WHERE k = 1 AND c = 2",
  "DELETE FROM ks.t WHERE k = 1 AND c > 2",
  "CREATE TABLE ks.readings (k int, at timestamp, PRIMARY KEY (k, at)) WITH default_time_to_live = 172800",
  "CREATE TABLE ks.hours (k int, hour timestamp, n bigint, PRIMARY KEY (k, hour))",
  `CREATE MATERIALIZED VIEW ks.open_hours AS SELECT k, date_trunc('hour', at) AS hour, count(*) AS n FROM ks.readings
     GROUP BY 1, 2 WITH fills = {'table': 'hours'}`,
  "WAIT FOR VIEW ks.by_v",
  "SELECT * FROM ks.t WHERE k = 1",
]

export async function runningClusterLines(): Promise<string[]> {
  const data = temporaryDirectory()
  const cluster = await launch("belvedere start", data.path, FIRST_ADDRESS, ["--empty", "--nodes", "2"])
  onTestFinished(async () => {
    cluster.process.kill("SIGTERM")
    await cluster.exit
    data.remove()
  })
  await fetchJson("POST", `${ADMIN}/operations/setactivitylog?count=100`)
  return [
    ...fieldLines("output belvedere start --json", cluster.report),
    ...(await withClient(`${FIRST_ADDRESS}:9042`, schemaLines)),
    ...(await routeLines("route", ADMIN, {}, [
      "GET /ready",
      "GET /health",
      "GET /machine",
      "GET /activity",
      "GET /watch",
      "GET /replicas?table=ks.t&key=1",
      "PUT /faults {}",
      "POST /fault?restore=all",
    ])),
    ...(await controlLines(data.path)),
    ...(await metricLines()),
    ...(await dumpLines()),
  ]
}

async function schemaLines(client: Client): Promise<string[]> {
  for (const statement of STATEMENTS) await client.execute(statement, [], AT_ALL)
  // The metrics for errors, and for SSTables and tombstones per read, appear only after their first sample.
  for (const _ of client.hosts.values()) await expect(client.execute("SELECT x FROM ks.t")).rejects.toThrow("Undefined")
  await fetchJson("POST", `${ADMIN}/operations/flush?keyspace=ks`)
  for (let count = 0; count < 100; count++) await client.execute("SELECT * FROM ks.t WHERE k = 1", [], AT_ALL)
  const lines: string[] = []
  for (const keyspace of ["system_schema", "system_virtual_schema"]) {
    const { rows } = await client.execute(`SELECT * FROM ${keyspace}.columns`, [], { fetchSize: 100_000 })
    for (const { keyspace_name, table_name, column_name, type } of rows) {
      if (keyspace_name !== "ks") lines.push(`column ${keyspace_name}.${table_name}.${column_name} ${type}`)
    }
  }
  const settings = await client.execute("SELECT name FROM system_views.settings")
  return [...lines, ...settings.rows.map(({ name }) => `setting ${name}`)]
}

async function fetchJson(method: string, url: string, init: RequestInit = {}): Promise<unknown> {
  const response = await fetch(url, { ...init, method })
  const body: unknown = await response.json()
  expect(response.status, `${url}: ${JSON.stringify(body)}`).toBe(200)
  return body
}

/** Each request is "METHOD PATH", optionally followed by a body without spaces. */
async function routeLines(
  kind: string,
  base: string,
  headers: Record<string, string>,
  requests: string[],
): Promise<string[]> {
  const lines: string[] = []
  for (const request of requests) {
    const [method, path, body = null] = request.split(" ") as [string, string, string?]
    const subject = `${kind} ${method} ${path.split("?")[0]}`
    lines.push(subject, ...fieldLines(subject, await fetchJson(method, base + path, { headers, body })))
  }
  return lines
}

/** Lists the routes of the control port, which belongs to the process that runs the nodes. */
async function controlLines(directory: string): Promise<string[]> {
  const place = JSON.parse(readFileSync(join(directory, "cluster.json"), "utf8")) as { url: string; token: string }
  return [
    ...fieldLines("file cluster.json", place),
    ...(await routeLines("control route", place.url, { authorization: `Bearer ${place.token}` }, [
      "GET /logs?after=0",
      "GET /copies?table=ks.t&key=1",
    ])),
  ]
}

async function metricLines(): Promise<string[]> {
  const scrape = async (): Promise<string> => (await fetch(`${ADMIN}/metrics`)).text()
  // This family is absent until the first measurement.
  await expect.poll(scrape, { timeout: 120_000, interval: 200 }).toContain("belvedere_endpoint_clock_skew_seconds")
  const text = (await scrape()) + (await (await fetch(`${ADMIN}/machine/metrics`)).text())
  const families = Array.from(text.matchAll(/^# TYPE (\S+) (\S+)$/gm), ([, name, type]) => `metric ${name} ${type}`)
  const labels = Array.from(text.matchAll(/^(\w+)\{(.*)\} /gm)).flatMap(([, name, pairs]) =>
    Array.from(pairs!.matchAll(/(\w+)="/g), ([, label]) => label!).map((label) =>
      /^cassandra_(cluster|datacenter|rack|node)$/.test(label)
        ? `metric * label ${label}`
        : `metric ${name} label ${label}`,
    ),
  )
  return ["route GET /metrics", "route GET /machine/metrics", ...families, ...labels]
}

async function dumpLines(): Promise<string[]> {
  const verified = (await fetchJson("POST", `${ADMIN}/operations/verify?keyspace=ks&table=t`)) as {
    files: { path: string }[]
  }
  const dump: unknown = JSON.parse((await belvedere("sstabledump", verified.files[0]!.path)).out)
  return [...fieldLines("route POST /operations/verify", verified), ...fieldLines("output belvedere sstabledump", dump)]
}
