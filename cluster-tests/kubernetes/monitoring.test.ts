// Lints the chart, and evaluates its alert rules in a Prometheus server that scrapes its pods.
import { spawn } from "node:child_process"
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { parse, parseAllDocuments } from "yaml"
import { DOCKER_DIRECTORY, STATE, run } from "./namespace.ts"
import { useRelease } from "./release.ts"

const PROMETHEUS = "127.0.0.1:9090"
/** Only a view that fills a table has the series of its alert. */
const FILLED_TABLE = [
  "CREATE TABLE shop.visits (id int, ts timestamp, PRIMARY KEY (id, ts)) WITH default_time_to_live = 172800",
  "CREATE TABLE shop.hours (id int, hour timestamp, n bigint, PRIMARY KEY (id, hour))",
  `CREATE MATERIALIZED VIEW shop.open_hours AS SELECT id, date_trunc('hour', ts) AS hour, count(*) AS n FROM shop.visits
    GROUP BY 1, 2 WITH fills = {'table': 'hours'}`,
]
const release = useRelease("monitoring")

test("the chart passes lint, the API server accepts its other variants, and wrong values are rejected", async () => {
  await run(["helm", "lint", "--strict", join(DOCKER_DIRECTORY, "chart")])
  // These are new releases, because the storage class of an installed one cannot change.
  for (const values of [
    { spread: "required", storage: { className: "fast" }, priorityClassName: "high" },
    { replicas: 1, rackLabel: "", scaleGuard: false, auth: { enabled: false, existingSecret: "own" } },
    { backup: { location: "s3://a/b", existingSecret: "s3", keep: 0, restoreArgs: ["--replication-factor", 1] } },
  ])
    await run("kubectl apply --dry-run=server -f -", await release.render(values, "variant"))
  await expect(release.render({ replica: 5 })).rejects.toThrow("'replica' not allowed")
  await expect(release.render({ replicas: 0 })).rejects.toThrow("minimum")
  await expect(release.render({ backup: { location: "s3://a/b" } })).rejects.toThrow("requires backup.existingSecret")
})

test("the dashboard is installed unchanged", async () => {
  await release.upgrade({ monitoring: { dashboard: true } })
  const { items } = parse(await release.kubectl("get configmaps -l grafana_dashboard=1 -o json"))
  expect(items[0].data["belvedere.json"]).toBe(readFileSync(join(DOCKER_DIRECTORY, "grafana-dashboard.json"), "utf8"))
})

test("the alert rules select real series, and notice an ailing pod and a lost one", async () => {
  await release.upgrade({ extraArgs: ["--testing"] })
  await release.kubectl("rollout status sts/belvedere")
  await release.untilHealthy(3)
  await release.load.createSchema(FILLED_TABLE)
  const rules = await startPrometheus()
  const selectors = rules.flatMap(({ expr }) => expr.match(/\b(cassandra|belvedere)_\w+\{.*?\}/g) ?? [])
  expect(selectors.length).toBeGreaterThan(5)
  const ailing = (): Promise<unknown[]> => query('ALERTS{alertname="BelvedereNodeAiling"}')
  const [slow, ...peers] = await Promise.all(
    [2, 1, 0].map((ordinal) => release.field(`pod/belvedere-${ordinal}`, ".status.podIP")),
  )
  await release.load.during(async () => {
    // The metric of ailing peers has a series only while there is one.
    await delayLinks(slow!, peers)
    for (const selector of selectors) await expect.poll(() => query(selector), { message: selector }).not.toEqual([])
    await expect.poll(ailing).toMatchObject([{ endpoint: `${slow}:7000`, cause: "late" }])
    await delayLinks(slow!, [])
    await expect.poll(ailing).toEqual([])
  })
  const alerts = async (): Promise<unknown[]> =>
    (await query('ALERTS{alertname=~".*(Down|Unreachable)"}')).map((labels) => labels["alertname"]).sort()
  await expect.poll(alerts).toEqual([])
  await release.loseVolumes(2)
  await expect.poll(alerts).toEqual(["BelvedereNodeDown", "BelvedereNodeUnreachable"])
})

/** Delays the messages between a pod and exactly these peers by a second. */
async function delayLinks(address: string, peers: readonly string[]): Promise<void> {
  const links = Object.fromEntries(peers.map((peer) => [`${peer}:7000`, { delayMs: 1000, receiveDelayMs: 1000 }]))
  const response = await fetch(`http://${address}:7199/faults`, {
    method: "PUT",
    headers: { authorization: `Bearer ${await release.secret("admin-token")}` },
    body: JSON.stringify({ links }),
  })
  expect(response.status, await response.text()).toBe(200)
}

/** Translates the PodMonitor and the PrometheusRule in place of the Prometheus Operator, and returns the rules. */
async function startPrometheus(): Promise<{ readonly expr: string }[]> {
  const rendered = await release.render({ monitoring: { podMonitor: true, alerts: true } })
  const specs = new Map(parseAllDocuments(rendered).map((one) => [one.get("kind"), one.toJS().spec]))
  const { selector, podMetricsEndpoints } = specs.get("PodMonitor")
  const [{ port, path, authorization }] = podMetricsEndpoints
  const labels = Object.entries(selector.matchLabels).map((pair) => pair.join("="))
  const targets = []
  for (const pod of (await release.field(`pods -l ${labels.join()}`, ".items[*].metadata.name")).split(" ")) {
    const address = await release.field(`pod/${pod}`, ".status.podIP")
    const number = await release.field(`pod/${pod}`, `.spec.containers[0].ports[?(@.name=="${port}")].containerPort`)
    targets.push({ targets: [`${address}:${number}`], labels: { namespace: release.name, pod } })
  }
  const credentials = await release.secret(authorization.credentials.key)
  const config = {
    global: { scrape_interval: "5s", evaluation_interval: "5s" },
    rule_files: ["rules.yml"],
    scrape_configs: [{ job_name: "pods", metrics_path: path, authorization: { credentials }, static_configs: targets }],
  }
  const cwd = mkdtempSync(join(STATE, "prometheus-"))
  writeFileSync(join(cwd, "rules.yml"), JSON.stringify(specs.get("PrometheusRule")))
  writeFileSync(join(cwd, "prometheus.yml"), JSON.stringify(config))
  const server = spawn("prometheus", ["--web.listen-address", PROMETHEUS, "--log.level=warn"], {
    cwd,
    stdio: "inherit",
  })
  onTestFinished(() => void server.kill())
  return specs.get("PrometheusRule").groups[0].rules
}

/** Returns the labels of each series of the result. */
async function query(expression: string): Promise<Record<string, string>[]> {
  const response = await fetch(`http://${PROMETHEUS}/api/v1/query?query=${encodeURIComponent(expression)}`)
  const { data } = (await response.json()) as { data: { result: { metric: Record<string, string> }[] } }
  return data.result.map(({ metric }) => metric)
}
