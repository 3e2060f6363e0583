// Scrapes /metrics from running nodes as Prometheus would, and checks the Grafana dashboard's queries against the
// result. Also tests system_views.slow_queries.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { type Client, types as driverTypes } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

const DASHBOARD = join(import.meta.dirname, "../../docker/grafana-dashboard.json")
let cluster: TestCluster
let client: Client

interface Sample {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 2, hasDefaultTimeouts: true })
  client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)",
  )
  const run = async (count: number, statement: string): Promise<void> =>
    void (await Promise.all([...Array(count).keys()].map((k) => client.execute(statement, [k], { prepare: true }))))
  await run(200, "INSERT INTO ks.t (k, c, v) VALUES (?, 1, 1)")
  await run(200, "SELECT * FROM ks.t WHERE k = ? AND c > 0")
  await run(70, "DELETE FROM ks.t WHERE k = ? AND c = 1")
  await run(70, "SELECT * FROM ks.t WHERE k = ? AND c > 0")
})
afterAll(() => cluster?.stop())

async function metrics(node: number): Promise<Sample[]> {
  const { address, adminPort } = cluster.local.node(node)
  const response = await fetch(`http://${address}:${adminPort}/metrics`)
  expect(response.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8")
  const types = new Map<string, string>()
  const samples: Sample[] = []
  for (const line of (await response.text()).trimEnd().split("\n")) {
    const comment = /^# (HELP|TYPE) (\w+) (.+)$/.exec(line)
    if (comment !== null) {
      const [, kind, name = "", text = ""] = comment
      if (kind === "TYPE") {
        expect({ name, isTypedOnce: !types.has(name) }).toEqual({ name, isTypedOnce: true })
        types.set(name, text)
      }
      continue
    }
    const [, name = "", labels = "", value = ""] =
      /^([a-z_]+)\{((?:[a-z_]+="(?:[^"\\]|\\.)*",?)*)\} (\S+)$/.exec(line) ?? []
    expect({
      line,
      isRead: name !== "" && Number.isFinite(Number(value)) && types.has(name.replace(/_(count|sum)$/, "")),
    }).toEqual({ line, isRead: true })
    samples.push({
      name,
      labels: Object.fromEntries(
        [...labels.matchAll(/([a-z_]+)="((?:[^"\\]|\\.)*)"/g)].map(([, label, content]) => [label, content]),
      ),
      value: Number(value),
    })
  }
  return samples
}

test("requests are counted under the Cassandra exporter's metric names", async () => {
  // A view is built asynchronously, even when its base table is empty.
  const samples = await cluster.until(
    "the view built",
    () => metrics(1),
    (all) => all.some(({ name, value: isBuilt }) => name === "belvedere_view_built" && isBuilt === 1),
  )
  const value = (name: string, labels: Record<string, string> = {}): number | undefined =>
    samples.find(
      (sample) =>
        sample.name === name && Object.entries(labels).every(([label, content]) => sample.labels[label] === content),
    )?.value
  const local = (await client.execute("SELECT cluster_name, data_center, rack, host_id FROM system.local")).rows[0]
  for (const { labels } of samples) {
    expect(labels).toMatchObject({
      cassandra_cluster: local?.["cluster_name"],
      cassandra_datacenter: local?.["data_center"],
      cassandra_rack: local?.["rack"],
      cassandra_node: String(local?.["host_id"]),
    })
  }
  const identities = samples.map(({ name, labels }) => JSON.stringify([name, labels]))
  expect(identities.filter((identity, index) => identities.indexOf(identity) !== index)).toEqual([])
  expect(
    value("cassandra_table_coordinator_latency_seconds_count", { keyspace: "ks", table: "t", operation: "write" }),
  ).toBe(270)
  expect(
    value("cassandra_table_coordinator_latency_seconds_count", { keyspace: "ks", table: "t", operation: "read" }),
  ).toBe(270)
  expect(value("cassandra_client_request_latency_seconds", { operation: "read", quantile: "0.5" })).toBeGreaterThan(0)
  expect(value("cassandra_client_request_latency_seconds", { operation: "read", quantile: "0.5" })).toBeLessThan(10)
  for (const { name, labels } of samples.filter((sample) => sample.labels["quantile"] === "0.5")) {
    const { quantile: _, ...series } = labels
    expect(value(`${name}_count`, series), name).toBeGreaterThan(0)
    expect(value(`${name}_sum`, series), name).toBeGreaterThan(0)
  }
  expect(value("cassandra_endpoint_active")).toBe(1)
  expect(value("belvedere_view_built", { keyspace: "ks", view: "by_v" })).toBe(1)
  expect(value("belvedere_event_loop_delay_seconds_count")).toBeGreaterThan(0)
  const invalid = value("belvedere_client_request_errors_total", { code: "0x2200" }) ?? 0
  await expect(client.execute("SELECT * FROM ks.nope")).rejects.toThrow()
  expect(
    (await metrics(1)).find(
      ({ name, labels }) => name === "belvedere_client_request_errors_total" && labels["code"] === "0x2200",
    )?.value,
  ).toBe(invalid + 1)
})

/** Extracts the selectors of a PromQL query, each with the labels that the query groups by. */
function selectorsOf(query: string): { name: string; matchers: [string, string, string][]; groups: string[] }[] {
  const groups = [...query.matchAll(/by \(([^)]+)\)/g)].flatMap(([, names = ""]) => names.split(", "))
  return [...query.matchAll(/([a-z_]+)\{([^}]*)\}/g)].map(([, name = "", matchers = ""]) => ({
    name,
    groups,
    matchers: [...matchers.matchAll(/([a-z_]+)(=~|=)"([^"]*)"/g)].map(
      ([, label = "", how = "", content = ""]): [string, string, string] => [label, how, content],
    ),
  }))
}

test("every query of the dashboard finds samples, with the labels that it groups by and shows", async () => {
  const samples = await metrics(1)
  const { panels } = JSON.parse(readFileSync(DASHBOARD, "utf8")) as {
    panels: { title: string; type: string; targets?: { expr: string; legendFormat: string }[] }[]
  }
  const targets = panels.flatMap(({ title, targets: own = [] }) => own.map((target) => ({ title, ...target })))
  expect(targets.length).toBeGreaterThan(15)
  for (const { title, expr, legendFormat } of targets) {
    const selectors = selectorsOf(expr)
    expect({ title, count: selectors.length }).not.toEqual({ title, count: 0 })
    for (const { name, matchers, groups } of selectors) {
      const found = samples.filter(
        (sample) =>
          sample.name === name &&
          matchers.every(([label, how, content]) =>
            how === "=~" && content.startsWith("$") ? label in sample.labels : sample.labels[label] === content,
          ),
      )
      expect({ title, name, isFound: found.length > 0 }).toEqual({ title, name, isFound: true })
      const shown = [...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label as string)
      for (const label of [...groups, ...shown])
        expect({ title, label, isThere: found.every(({ labels }) => label in labels) }).toEqual({
          title,
          label,
          isThere: true,
        })
    }
  }
})

test("the node's load includes its indexes, which the size of their table omits", async () => {
  const { address, adminPort } = cluster.local.node(1)
  const operate = (request: string) => fetch(`http://${address}:${adminPort}/operations/${request}`, { method: "POST" })
  const sum = (samples: Sample[], name: string) =>
    samples.reduce((all, each) => all + (each.name === name ? each.value : 0), 0)
  const unlistedBytes = async (): Promise<number> => {
    await operate("flush?keyspace=ks")
    const samples = await metrics(1)
    return sum(samples, "cassandra_storage_load_bytes") - sum(samples, "cassandra_table_live_disk_space_bytes")
  }
  await client.execute("CREATE TABLE ks.indexed (k int PRIMARY KEY, v int)")
  await client.execute("INSERT INTO ks.indexed (k, v) VALUES (1, 1)", [], {
    consistency: driverTypes.consistencies.all,
  })
  expect(await unlistedBytes()).toBe(0)
  await client.execute("CREATE INDEX ON ks.indexed (v)")
  await cluster.until("the index is on disk", unlistedBytes, (bytes) => bytes > 0)
  // The load of `info` includes the memtables, and a compaction can change it between the two requests.
  const excess = async (): Promise<number> => {
    const { loadBytes } = (await (await operate("info")).json()) as { loadBytes: number }
    const samples = await metrics(1)
    return (
      loadBytes - sum(samples, "cassandra_storage_load_bytes") - sum(samples, "cassandra_table_memtable_live_bytes")
    )
  }
  await cluster.until("the index is in the load of info", excess, (bytes) => bytes >= 0)
})

test("a request that waited for a slow replica is among the slow queries", async () => {
  await cluster.fault("delay 600ms node1-node2")
  await client.execute("INSERT INTO ks.t (k, c, v) VALUES (1, 2, 3)", [], { consistency: 5 })
  await cluster.heal()
  const { rows } = await client.execute("SELECT * FROM system_views.slow_queries WHERE keyspace_name = 'ks'")
  const row = rows.find((each) => each["query"] === "INSERT INTO ks.t (k, c, v) VALUES (1, 2, 3)")
  expect(row).toMatchObject({ table_name: "t", times_reported: 1 })
  expect(Number(row?.["max_ms"])).toBeGreaterThanOrEqual(500)
  expect(rows.some((each) => String(each["query"]).startsWith("SELECT cluster_name"))).toBe(false)
})
