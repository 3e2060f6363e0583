// Runs `belvedere chaos` as a user does. Where a result is expected, the faults last as long as the command.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, expect, onTestFinished, test, vi } from "vitest"
import { reportStem } from "../../cli/chaos/report/file-names.ts"
import type { Report } from "../../cli/chaos/report/report.ts"
import { readSchedule, writeSchedule } from "../../cli/chaos/schedule/schedule.ts"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { LAUNCHER, belvedere, survivors, temporaryDirectory } from "../processes/launcher.ts"

vi.setConfig({ testTimeout: 600_000 })
const SHOP = join(import.meta.dirname, "../../examples/ticket-shop")
const INIT = ["--init", `${SHOP}/schema.cql`]
/** Keeps a busy machine from causing timeouts. */
const LONG_TIMEOUTS = ["read", "range", "write"].map((kind) => `--node-option=--${kind}-timeout=60000`)
const NODE = process.execPath
const scratch = temporaryDirectory()
afterAll(() => scratch.remove())

async function chaos(...args: string[]): Promise<Report & { error: string }> {
  const { code, out, error } = await belvedere("chaos", "--json", "--report", scratch.path, ...args)
  expect(out, error).not.toBe("")
  expect(readFileSync(`${scratch.path}/report.json`, "utf8")).toBe(out)
  const report = JSON.parse(out) as Report
  expect(report.exitCode).toBe(code)
  return { ...report, error }
}

function replayOf(...faults: string[]): string[] {
  const path = `${scratch.path}/given.json`
  writeSchedule(path, { seed: 5, nodes: 3, steps: [{ waitMs: 0, durationMs: 300_000, faults }] })
  return ["--replay", path]
}

test("the faulty shop gets findings, and the corrected shop gets none under the same faults", async () => {
  const options = [...replayOf("reply --applied --rate 30%", "kill node3"), ...INIT]
  const faulty = await chaos(...options, "--", NODE, `${SHOP}/faulty.mjs`)
  expect(faulty.exitCode).toBe(1)
  expect(faulty.findings).not.toEqual([])
  expect(readFileSync(`${scratch.path}/report.html`, "utf8")).toContain(faulty.findings[0]!.statement)
  const corrected = await chaos(...options, "--fail-on-findings", "--", NODE, `${SHOP}/corrected.mjs`)
  expect(corrected).toMatchObject({ findings: [], exitCode: 0, replay: null })
  expect(corrected.runs[0]!.errorCounts["WriteTimeout"]).toBeGreaterThan(0)
  expect(corrected.runs[0]!.convergence).toMatchObject({ state: "converged", verifiedViews: 1 })
})

test("a client at QUORUM gets no error under the default profile", async () => {
  const client = join(import.meta.dirname, "testdata/quorum-client.mjs")
  const { runs, error } = await chaos("--seed", "1", ...LONG_TIMEOUTS, "--", NODE, client, "3")
  expect(runs, error).toMatchObject([{ exitCode: 0, errors: [], findings: [], problems: [] }])
})

test("a run has the data centres and racks of `start`, and its schedule keeps them and can kill one", async () => {
  const script = `"$0" "$1" shell -e "SELECT data_center, rack FROM system.peers" && echo "in $BELVEDERE_DATA_CENTER"; exit 3`
  const layout = ["--data-centers", "2", "--racks", "2"]
  const first = await chaos(...layout, "--profile", "none", "--", "sh", "-c", script, NODE, LAUNCHER)
  for (const text of [/datacenter2 \| +rack1/, /datacenter1 \| +rack2/, /in datacenter1/])
    expect(first.error).toMatch(text)

  const path = first.runs[0]!.scheduleFile!
  const faults = ["partition datacenter2", "kill datacenter1"]
  writeSchedule(path, { ...readSchedule(path), steps: [{ waitMs: 0, durationMs: 300_000, faults }] })
  const untilKilled = `
    const { client, execute } = await import(process.argv[1])
    await execute("SELECT * FROM shop.seats", []).catch(() => null)
    const headers = { authorization: "Bearer " + process.env.BELVEDERE_CONTROL_TOKEN }
    for (let left = 600; left > 0; left--) {
      const { nodes } = await (await fetch(process.env.BELVEDERE_CONTROL_URL + "/v1/nodes", { headers })).json()
      if (nodes.map(({ state }) => state).join() === "stopped,running,stopped") process.exit(0)
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
    process.exit(1)`
  const { runs, error } = await chaos("--replay", path, ...INIT, "--", NODE, "-e", untilKilled, `${SHOP}/database.mjs`)
  expect(runs, error).toMatchObject([{ exitCode: 0, problems: [], convergence: { state: "converged" } }])
  expect(runs[0]!.faults.map(({ fault }) => fault).toSorted()).toEqual(faults.toSorted())
})

test("the nodes may require TLS", async () => {
  const certificates = makeCertificates()
  onTestFinished(() => certificates.remove())
  const encryption = JSON.stringify({ enabled: true, keystore: certificates.server })
  const { runs } = await chaos(`--node-option=--client-encryption-options=${encryption}`, "--", "true")
  expect(runs).toMatchObject([{ exitCode: 0, convergence: { state: "converged" } }])
})

test("arguments arrive unchanged, every seed runs, and the failing one sets the exit code", async () => {
  const script = 'printf "[%s]" "$@"; [ "$BELVEDERE_SEED" = 4 ] || exit 42'
  const report = await chaos("--seed", "3", "--runs", "2", "sh", "-c", script, "-Dx=1", "$HOME; *", "--seed", "-Dy=2")
  expect(report.error).toContain("[$HOME; *][--seed][-Dy=2]")
  expect(report).toMatchObject({ exitCode: 42, runs: [{ exitCode: 42 }, { exitCode: 0, scheduleFile: null }] })
  expect(readSchedule(report.runs[0]!.scheduleFile!).seed).toBe(3)
})

test("another program's report and edited schedules are not overwritten", async () => {
  const directory = `${scratch.path}/shared`
  const names = ["report.html", "seed-7.json", "seed-7.shrunk.json"]
  mkdirSync(directory)
  for (const name of names) writeFileSync(`${directory}/${name}`, "mine")
  const { out } = await belvedere("chaos", "--json", "--report", directory, "--seed", "7", "--shrink", "--", "false")
  for (const name of names) expect(readFileSync(`${directory}/${name}`, "utf8")).toBe("mine")
  expect(readFileSync(`${directory}/report-2.json`, "utf8")).toBe(out)
  const { runs, shrunk } = JSON.parse(out) as Report
  for (const file of [runs[0]!.scheduleFile!, shrunk!.scheduleFile]) expect(readSchedule(file).seed).toBe(7)
  expect(reportStem(directory), "the next report replaces this one").toBe(join(directory, "report-2"))
})

test("a write on one replica is repaired, and shrinking drops a fault that the finding does not need", async () => {
  const script = `
    const { client, execute } = await import(process.argv[1])
    await execute("SELECT * FROM shop.seats", [])
    await fetch(process.env.BELVEDERE_CONTROL_URL + "/v1/faults", {
      method: "POST",
      headers: { authorization: "Bearer " + process.env.BELVEDERE_CONTROL_TOKEN },
      body: JSON.stringify({ command: "reply --applied-on 1 --once" }),
    })
    await execute("INSERT INTO shop.payments (customer, id) VALUES ('a', now())", [])
    await client.shutdown()`
  const options = [...replayOf("delay 1ms"), ...INIT, ...LONG_TIMEOUTS, "--node-option=--no-auto-repair"]
  const report = await chaos(
    ...options,
    "--shrink",
    "--fail-on-findings",
    "--",
    NODE,
    "-e",
    script,
    `${SHOP}/database.mjs`,
  )
  expect(report, report.error).toMatchObject({
    exitCode: 1,
    findings: [{ kind: "applied-twice" }],
    shrunk: { faults: [] },
  })
  expect(report.runs).toMatchObject([{ exitCode: 0, convergence: { state: "converged" } }])
  expect(report.runs[0]!.convergence.repairedMutations).toBeGreaterThan(0)
  expect(readSchedule(report.shrunk!.scheduleFile).steps).toEqual([])
})

test.each([
  [["--fail-on-findings"], 0, false],
  [["--fail-on-inferences", "--show-secrets"], 1, true],
])(
  "steering hits a command's only write, and with %j the inference gives exit code %i",
  async (flags, exitCode, isShown) => {
    const init = `${scratch.path}/users.cql`
    writeFileSync(
      init,
      `${readFileSync(INIT[1]!, "utf8")} CREATE TABLE shop.users (id uuid PRIMARY KEY, password text);`,
    )
    const script = `
    const { client } = await import(process.argv[1])
    const insert = () => client.execute("INSERT INTO shop.users (id, password) VALUES (" + crypto.randomUUID() + ", 'made-up-phrase')")
    for (let count = 0; count < 100 && !(await insert().catch(() => null)); count++);
    await client.shutdown()`
    const options = ["--profile", "timeouts", "--seed", "1", "--init", init, ...LONG_TIMEOUTS, ...flags]
    const report = await chaos(...options, "--", NODE, "--input-type=module", "-e", script, `${SHOP}/database.mjs`)
    expect(report, report.error).toMatchObject({ exitCode, findings: [{ kind: "new-id-on-retry", isInferred: true }] })
    expect(readSchedule(report.runs[0]!.scheduleFile!).steps[0]!.faults.join()).toContain("--suspect")
    for (const extension of ["txt", "json", "html", "xml"])
      expect(readFileSync(`${scratch.path}/report.${extension}`, "utf8").includes("made-up-phrase")).toBe(isShown)
  },
)

test.each([
  [["--", "no-such-program"], 127, "no-such-program: command not found"],
  [["--timeout", "50ms", "--", "sleep", "600"], 124, "report.html"],
  [["--init", `${scratch.path}/bad.cql`, "--", "true"], 125, "bad.cql:1"],
  [["--replay", `${scratch.path}/bad.cql`, "--", "true"], 125, "not valid JSON"],
  [[`--node-option=--data=${scratch.path}/kept`, "--", "true"], 125, "chaos sets this option"],
  [["--data-centers", "4", "--", "true"], 125, "--data-centers must not exceed --nodes"],
  [["--seed", "1"], 125, "missing required argument"],
])("%j exits with %i", async (args, code, message) => {
  writeFileSync(`${scratch.path}/bad.cql`, "CREATE NOTHING;")
  const result = await belvedere("chaos", "--report", scratch.path, ...args)
  expect(result).toMatchObject({ code, error: expect.stringContaining(message) })
})

test.each([
  ["SIGINT", 130],
  ["SIGKILL", null],
] as const)("%s leaves no paused node, no child of the command and no data", async (signal, code) => {
  const temporary = `${scratch.path}/${signal}`
  mkdirSync(temporary)
  const script = `
    const headers = { authorization: "Bearer " + process.env.BELVEDERE_CONTROL_TOKEN }
    const url = process.env.BELVEDERE_CONTROL_URL + "/v1/nodes"
    await fetch(url + "/node2/pause", { method: "POST", headers })
    const { nodes } = await (await fetch(url, { headers })).json()
    const child = (await import("node:child_process")).spawn("sleep", ["600"])
    console.log(JSON.stringify([process, child, ...nodes].map(({ pid }) => pid)))`
  const parent = spawn(NODE, [LAUNCHER, "chaos", "--report", scratch.path, "--", NODE, "-e", script], {
    env: { ...process.env, TMPDIR: temporary },
    stdio: ["ignore", "pipe", "ignore"],
  })
  onTestFinished(() => void parent.kill())
  const pids = JSON.parse(String((await once(parent.stdout, "data"))[0])) as number[]
  const clusters = () => readdirSync(temporary).filter((name) => name.startsWith("belvedere-chaos-"))
  expect([pids.length, clusters().length]).toEqual([5, 1])
  parent.kill(signal)
  expect((await once(parent, "exit"))[0]).toBe(code)
  expect(await survivors(pids)).toEqual([])
  await expect.poll(clusters, { timeout: 60_000 }).toEqual([])
})
