// The Traffic panel in a real browser. SCREENSHOTS=1 retakes the picture in the README.
import { afterEach, describe, expect, test } from "vitest"
import type { TrafficSample } from "../../cli/local/console/traffic-types.ts"
import { useConsole } from "./console-page.ts"

const REPLICATION = "replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
const statements = [`CREATE KEYSPACE app WITH ${REPLICATION}`, "CREATE TABLE app.t (k int PRIMARY KEY)"]

describe("the Traffic panel", () => {
  const ui = useConsole({ panel: "traffic", statements })
  const click = (name: string): Promise<void> => ui.page.getByRole("button", { name }).click()
  /** Waits for the button, because the charts may still show the requests of an earlier test. */
  const startWorkload = async (): Promise<void> => {
    await click("Start sample workload")
    await ui.page.getByRole("button", { name: "Stop sample workload" }).waitFor()
  }
  /** Waits until a chart's legend has a matching entry. */
  const shows = (name: string, hasText: RegExp): Promise<void> =>
    ui.page.getByRole("figure", { name }).locator("li", { hasText }).first().waitFor({ timeout: 60_000 })
  const samplesAfter = async (atMs: number): Promise<TrafficSample[]> =>
    (await ui.control("GET", `/console/traffic?after=${atMs}`))["samples"] as TrafficSample[]
  const fillPicture = (seconds: number): Promise<void> =>
    ui.page.waitForTimeout(process.env["SCREENSHOTS"] === undefined ? 0 : seconds * 1000)

  afterEach(async () => {
    if (ui.launched.process.exitCode === null) await ui.control("POST", "/console/workload/stop")
  })

  test("the workload leaves a user's keyspace of the same name alone", async () => {
    await ui.execute(`CREATE KEYSPACE belvedere_sample WITH ${REPLICATION}`)
    await ui.execute("CREATE TABLE belvedere_sample.stock (item int PRIMARY KEY, shelf int, pieces int)")
    await click("Start sample workload")
    await ui.page.getByText("has a table that the sample workload did not create").waitFor()
    expect(await ui.execute("SELECT * FROM belvedere_sample.stock")).toEqual([])
    await ui.execute("DROP KEYSPACE belvedere_sample")
  })

  test("a partition under the workload shows as errors, hints and view lag, which end when it heals", async () => {
    await startWorkload()
    await shows("Throughput", /reads [1-9]/)
    await shows("Throughput", /writes [1-9]/)
    await shows("Latency", /p99 [\d.]+ m?s/)
    await shows("CPU", /node2 [1-9]\d{0,2}%/)
    await shows("Memory", /node2 \d{2,3} MB/)
    await fillPicture(30)
    if (process.env["SCREENSHOTS"] !== undefined) {
      await ui.control("POST", "/v1/faults", { command: ["delay", "300ms±200ms"] })
      await fillPicture(12)
      await click("Heal all faults")
      await fillPicture(10)
    }
    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    await shows("Errors", /Unavailable [1-9]/)
    await shows("Hints", /node1 [1-9]/)
    await shows("View lag", /node\d [\d.]+ s/)
    expect(await ui.page.locator("#fault-spans li").last().getAttribute("title")).toMatch(
      /^partition node3: .* to now$/,
    )
    await fillPicture(16)
    await ui.screenshot("page")
    await click("Heal all faults")
    await shows("Errors", /Unavailable 0$/)
    await shows("Hints", /node1 0$/)
    await shows("View lag", /node1 0$/)
    // The workload and the history belong to the cluster, not to the page.
    await ui.page.reload()
    await ui.page.getByLabel("Time range").selectOption("10")
    await ui.page.getByTitle(/^partition node3: .* to \d/).waitFor()
    await click("Stop sample workload")
    await shows("Throughput", /writes 0$/)
    expect(await ui.execute("SELECT * FROM belvedere_sample.stock_by_shelf LIMIT 1")).toHaveLength(1)
  })

  test("an application's own requests and injected errors are charted", async () => {
    const startMs = Date.now()
    // A sample leaves out a node that is slow to respond, so the requests are repeated.
    await expect
      .poll(async () => {
        await ui.execute("INSERT INTO app.t (k) VALUES (1)")
        return (await samplesAfter(startMs)).some(({ writesPerSecond }) => writesPerSecond > 0)
      })
      .toBe(true)
    await ui.control("POST", "/v1/faults", { command: ["reply", "--table", "app.t", "--error", "Overloaded"] })
    await expect
      .poll(async () => {
        await ui.execute("INSERT INTO app.t (k) VALUES (2)").catch(() => undefined)
        return ui.page.getByRole("figure", { name: "Errors" }).textContent()
      })
      .toContain("Overloaded")
  })

  test("the workload uses the selected level, and reconnects to a restarted node", async () => {
    await ui.page.getByLabel("Workload consistency").selectOption("ALL")
    await startWorkload()
    await shows("Throughput", /writes [1-9]/)
    await ui.control("POST", "/v1/nodes/node1/kill")
    await shows("Errors", /Unavailable [1-9]/)
    await ui.page.locator("#fault-spans").getByText("node1 stopped").waitFor()
    for (const chart of ["CPU", "Memory"]) await shows(chart, /node1 –/)
    await ui.control("POST", "/v1/nodes/node1/start")
    await expect.poll(() => ui.page.locator("#ring .caption").first().textContent()).toMatch(/^[1-9]\d*\/s$/)
  })

  test("the workload stops when its keyspace is dropped, and with the cluster", async () => {
    await startWorkload()
    await ui.execute("DROP KEYSPACE belvedere_sample")
    await ui.page.locator("#events").getByText("sample workload stopped: ").waitFor()
    await startWorkload()
    ui.launched.process.kill("SIGTERM")
    expect(await ui.launched.exit).toBe(0)
    await ui.page.getByText("no node responds").waitFor()
  })
})
