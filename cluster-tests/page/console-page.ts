// The fixture of the console's browser tests: one cluster and browser for a suite, and a new page for each test. A test
// fails if its page throws an error, violates the Content-Security-Policy, or sends a request outside the cluster.
//
//   describe("a panel", () => {
//     const ui = useConsole({ panel: "traffic" })
//     test("…", () => ui.page.getByRole("button").click())
//   })
import { existsSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { Client, types } from "cassandra-driver"
import { type Browser, type Page, chromium } from "playwright-core"
import { afterAll, afterEach, beforeAll, beforeEach, expect } from "vitest"
import { sendControlRequest } from "../../cli/local/cluster-command.ts"
import { superuserCredentials } from "../../cli/local/local-connection.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, launch, temporaryDirectory } from "../processes/launcher.ts"
import { paletteScreenshot } from "./palette-png.ts"

export interface ConsoleOptions {
  /** Defaults to 3. */
  readonly nodes?: number
  /** Defaults to 1. */
  readonly dataCenters?: number
  readonly nodeArguments?: readonly string[]
  /** CQL statements that run once, before the first test. */
  readonly statements?: readonly string[]
  /** The id of the panel that each test starts on. */
  readonly panel?: string
}

export interface ConsoleFixture {
  /** The current test's page, at 1366 x 768. */
  readonly page: Page
  readonly launched: Launched
  /** Runs a statement through a driver at consistency level ALL, as the superuser if the cluster has logins. */
  execute(statement: string): Promise<types.Row[]>
  /** Sends a request to the control server, as a second terminal would. */
  control(method: "GET" | "POST", path: string, body?: unknown): Promise<Record<string, unknown>>
  /** Lists the active faults. All are healed after each test. */
  faults(): Promise<string[]>
  /** Saves docs/images/NAME.png if SCREENSHOTS is set. */
  screenshot(name: string): Promise<void>
}

/** .ci/browser installs a browser. CHROMIUM names one in another location. */
const BROWSER = [
  process.env["CHROMIUM"] ?? "",
  "/usr/bin/chromium",
  "/usr/bin/chromium-browser",
  "/usr/bin/google-chrome",
  "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
].find((path) => existsSync(path))

export const ORIGIN = `http://${FIRST_ADDRESS}:7199`
/** The node arguments of a cluster with logins and permissions. */
export const WITH_LOGINS =
  "--authenticator PasswordAuthenticator --authorizer CassandraAuthorizer --default-superuser".split(" ")

/** Registers the hooks of the enclosing suite. */
export function useConsole({
  nodes = 3,
  dataCenters = 1,
  nodeArguments,
  statements = [],
  panel = "",
}: ConsoleOptions = {}): ConsoleFixture {
  let directory: ReturnType<typeof temporaryDirectory>
  let launched: Launched
  let browser: Browser
  let page: Page
  let problems: string[] = []
  const control: ConsoleFixture["control"] = (...request) => sendControlRequest(directory.path, ...request)

  beforeAll(async () => {
    directory = temporaryDirectory()
    const options = ["--empty", "--nodes", String(nodes), "--data-centers", String(dataCenters)]
    launched = await launch("belvedere start", directory.path, FIRST_ADDRESS, options, nodeArguments)
    browser = await launchBrowser()
    await executeAll(statements)
  })
  beforeEach(async () => {
    const context = await browser.newContext({ viewport: { width: 1366, height: 768 }, reducedMotion: "reduce" })
    page = await context.newPage()
    problems = collectProblems(page)
    await page.goto(`${ORIGIN}/#${panel}`)
    await page.getByText(/(\d+) of \1 nodes responding/).waitFor()
  })
  afterEach(async () => {
    await page?.context().close()
    if (launched.process.exitCode === null) await control("POST", "/heal", [])
    expect(problems).toEqual([])
  })
  afterAll(async () => {
    launched?.process.kill("SIGTERM")
    await Promise.all([browser?.close(), launched?.exit])
    directory.remove()
  })
  return {
    get page() {
      return page
    },
    get launched() {
      return launched
    },
    control,
    execute: (statement) => executeAll([statement]),
    faults: async () => ((await control("GET", "/watch"))["faults"] as { words: string }[]).map(({ words }) => words),
    screenshot: (name) => saveScreenshot(page, name),
  }
}

export async function saveScreenshot(page: Page, name: string): Promise<void> {
  if (process.env["SCREENSHOTS"] === undefined) return
  writeFileSync(resolve(import.meta.dirname, `../../docs/images/${name}.png`), await paletteScreenshot(page))
}

export function launchBrowser(): Promise<Browser> {
  if (BROWSER === undefined) throw new Error("These tests need Chromium: run them with .ci/browser, or set CHROMIUM")
  return chromium.launch({ executablePath: BROWSER, args: ["--no-sandbox", "--disable-lcd-text"] })
}

/** Resolves with the rows of the last statement. */
async function executeAll(statements: readonly string[]): Promise<types.Row[]> {
  const client = new Client({
    contactPoints: [FIRST_ADDRESS],
    localDataCenter: "datacenter1",
    credentials: superuserCredentials(),
    queryOptions: { consistency: types.consistencies.all },
    socketOptions: { readTimeout: 90_000 },
  })
  try {
    let rows: types.Row[] = []
    for (const statement of statements) rows = (await client.execute(statement)).rows ?? []
    return rows
  } finally {
    await client.shutdown()
  }
}

function collectProblems(page: Page): string[] {
  const problems: string[] = []
  page.on("pageerror", (error) => problems.push(error.stack ?? error.message))
  page.on("console", (message) => /Content.Security.Policy/.test(message.text()) && problems.push(message.text()))
  page.on("request", (request) => {
    const { protocol, origin } = new URL(request.url())
    const isNode = origin.replace(/\d+:7199$/, "") === ORIGIN.replace(/\d+:7199$/, "")
    if (!isNode && protocol !== "data:") problems.push(`a request outside the cluster: ${request.url()}`)
  })
  return problems
}
