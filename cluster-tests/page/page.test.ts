// Drives the web page of a local cluster in a real browser, injecting and healing faults as a user would. SCREENSHOTS=1
// regenerates the screenshots in the documentation.
import { existsSync } from "node:fs"
import { join, resolve } from "node:path"
import { Client } from "cassandra-driver"
import { type Browser, type Page, chromium } from "playwright-core"
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest"
import { sendControlRequest } from "../../cli/local/cluster-command.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, launch, temporaryDirectory } from "../processes/launcher.ts"

const BROWSERS = [
  process.env["CHROMIUM"] ?? "",
  "/usr/bin/chromium",
  "/usr/bin/chromium-browser",
  "/usr/bin/google-chrome",
  "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
]
const executablePath = BROWSERS.find((path) => path !== "" && existsSync(path))
const IMAGES = resolve(import.meta.dirname, "../../docs/images")
const URL = `http://${FIRST_ADDRESS}:7199/`

describe.skipIf(executablePath === undefined)(
  `in ${executablePath ?? "a browser: none is installed; .ci/browser installs one, CHROMIUM says where one is"}`,
  () => {
    const directory = temporaryDirectory()
    const complaints: string[] = []
    let launched: Launched
    let browser: Browser
    let page: Page

    const faults = async (): Promise<string[]> =>
      ((await sendControlRequest(directory.path, "GET", "/faults"))["faults"] as { words: string }[]).map(
        ({ words }) => words,
      )

    beforeAll(async () => {
      ;[launched, browser] = await Promise.all([
        launch("belvedere start", directory.path, FIRST_ADDRESS, ["--empty", "--nodes", "3"]),
        chromium.launch({ executablePath: executablePath as string, args: ["--no-sandbox"] }),
      ])
      const client = new Client({ contactPoints: [FIRST_ADDRESS], localDataCenter: "datacenter1" })
      await client.execute(
        "CREATE KEYSPACE atlas WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
      )
      await client.execute("CREATE TABLE atlas.cities (id int PRIMARY KEY, country text)")
      await client.execute(
        "CREATE MATERIALIZED VIEW atlas.cities_by_country AS SELECT * FROM atlas.cities WHERE country IS NOT NULL AND id IS NOT NULL PRIMARY KEY (country, id)",
      )
      await client.execute("INSERT INTO atlas.cities (id, country) VALUES (3413829, 'I''S:1')")
      await client.shutdown()
    })
    beforeEach(async () => {
      page = await browser.newPage({ viewport: { width: 1200, height: 900 } })
      page.on("pageerror", (error) => complaints.push(error.message))
      await page.goto(URL)
      await page.getByText("3 of 3 nodes responding").waitFor()
    })
    afterEach(async () => {
      await page?.close()
      await sendControlRequest(directory.path, "POST", "/faults", ["heal"])
      expect(complaints).toEqual([])
    })
    afterAll(async () => {
      await browser?.close()
      launched?.process.kill("SIGTERM")
      await launched?.exit
      directory.remove()
    })

    test("one click cuts a link, and another heals it", async () => {
      const line = page.locator(".pair", { has: page.locator("title", { hasText: "node1 and node2" }) })
      expect(await page.locator("#ring .range").count()).toBe(48)
      await line.locator(".hit").click()
      await line.locator(".cut").first().waitFor()
      expect(await line.locator(".cut").count()).toBe(2)
      expect(await faults()).toEqual(["partition node1 node2"])
      await page.locator("#events", { hasText: "partition node1 node2" }).waitFor()
      await line.locator(".hit").click()
      await line.locator(".cut").first().waitFor({ state: "detached" })
      expect(await faults()).toEqual([])
    })

    test("each button injects the fault that it names, and one button heals them all", async () => {
      const node = page.locator(".node", { hasText: "node2" })
      for (const name of ["Cut off", "Clock +3s", "Disk full", "Disk slow", "Disk broken"])
        await node.getByRole("button", { name }).click()
      for (const name of ["Delay 50 ms", "Lose 5%", "An hour passes", "One write times out"])
        await page.getByRole("button", { name }).click()
      await expect
        .poll(faults)
        .toEqual([
          "partition node2",
          "clock node2 +3s",
          "disk-full node2",
          "disk-slow node2",
          "disk-error node2",
          "delay 50ms±20ms",
          "drop 5%",
          "clock advance 1h",
          "reply --statement insert --error WriteTimeout --once",
        ])
      await page.getByRole("button", { name: "Heal all faults" }).click()
      await expect.poll(faults).toEqual([])
      // The node has failed if it accessed its broken disk in the meantime. Start it, because the next tests need it.
      await sendControlRequest(directory.path, "POST", "/nodes/node2/start")
      await page.locator("#say").fill("partition node9")
      await page.getByRole("button", { name: "Inject" }).click()
      await page.getByText("there is no node9; the nodes are node1, node2, node3").waitFor()
    })

    test("the page keeps working when the node that served it is killed", async () => {
      const node = page.locator(".node", { hasText: "node1" })
      await node.getByRole("button", { name: "Kill" }).click()
      await node.getByText("stopped").waitFor()
      await page.getByText("2 of 3 nodes responding").waitFor()
      await node.getByRole("button", { name: "Start" }).click()
      await page.getByText("3 of 3 nodes responding").waitFor()
    })

    test("finds the replicas of a key and of its view row", async () => {
      await page.getByRole("button", { name: "Find" }).click()
      const found = page.locator("#copies button")
      await found.nth(1).waitFor()
      expect(await found.nth(0).textContent()).toMatch(/^atlas\.cities {2}3413829on node\d, node\d$/)
      expect(await found.nth(1).textContent()).toMatch(/^atlas\.cities_by_country {2}I'S:1on node\d, node\d$/)
      expect(await page.locator(".copy").count()).toBe(2)
      // A colon separates key columns only when the partition key has several.
      await page.locator("#table").fill("atlas.cities_by_country")
      await page.locator("#key").fill("I'S:1")
      await page.getByRole("button", { name: "Find" }).click()
      await expect.poll(() => found.count()).toBe(1)
      await page.locator("#table").fill("atlas.nowhere")
      await page.getByRole("button", { name: "Find" }).click()
      await page.getByText("there is no table atlas.nowhere").waitFor()
    })

    test("the page fits on a phone, in light and dark mode", async () => {
      await page.getByRole("button", { name: "Find" }).click()
      await page.locator("#copies button").first().waitFor()
      await page.locator(".node", { hasText: "node3" }).getByRole("button", { name: "Cut off" }).click()
      await page.locator(".node", { hasText: "node1" }).getByText("serves ONE, QUORUM · marked node3 as down").waitFor()
      await page.locator("#say").fill("delay 50ms±20ms node1-node2")
      await page.getByRole("button", { name: "Inject" }).click()
      await page.locator(".label", { hasText: "50 ms" }).waitFor()
      for (const [name, colorScheme, width, height] of [
        ["page", "light", 1200, 900],
        ["page-dark", "dark", 1200, 900],
        ["page-phone", "dark", 390, 844],
      ] as const) {
        await page.emulateMedia({ colorScheme })
        await page.setViewportSize({ width, height })
        expect(await page.evaluate("document.documentElement.scrollWidth"), name).toBeLessThanOrEqual(width)
        if (process.env["SCREENSHOTS"] !== undefined && name !== "page-phone")
          await page.screenshot({ path: join(IMAGES, `${name}.png`) })
      }
    })

    test("destructive commands are not reachable through the page", async () => {
      const post = (path: string): Promise<number> =>
        fetch(`${URL}cluster/${path}`, { method: "POST", headers: { origin: URL.slice(0, -1) }, body: "[]" }).then(
          ({ status }) => status,
        )
      expect([
        await post("reset"),
        await post("nodes/node2/replace"),
        await post("nodes/node2/../../reset"),
        await post("nodes/node2/resume"),
      ]).toEqual([404, 404, 404, 409])
    })

    test("commands from other origins are rejected", async () => {
      const post = (origin: string): Promise<number> =>
        fetch(`${URL}cluster/faults`, { method: "POST", headers: { origin }, body: `["drop","100%"]` }).then(
          ({ status }) => status,
        )
      expect([await post("http://example.org"), await post(`http://${FIRST_ADDRESS}:80`), await post("null")]).toEqual([
        403, 403, 403,
      ])
      expect(await faults()).toEqual([])
      expect(await post(URL.slice(0, -1))).toBe(200)
    })
  },
)
