// Installs the packages of control-api/ as the manual says, and runs their examples with each way of finding a cluster:
// `npm run test:clients`.
import { execFile } from "node:child_process"
import { readdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { beforeAll, describe, expect, onTestFinished, test } from "vitest"
import { readControlEndpoint } from "../../node/local/control-endpoint.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { LAUNCHER, belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { type Example, buildGoExample, buildJunitExample, buildPytestExample, missing } from "./program-builds.ts"

const TIMEOUT_MS = 600_000
/** A busy machine must not cause timeouts that the examples did not inject. */
const NODE_OPTIONS = ["--write-timeout", "30000", "--read-timeout", "30000"]
const FRAMEWORKS = [
  { name: "pytest", tools: ["python3"], build: buildPytestExample, passed: /2 passed/ },
  {
    name: "JUnit",
    tools: ["java", "mvn"],
    build: buildJunitExample,
    passed: /Tests run: 2, Failures: 0, Errors: 0, Skipped: 0/,
  },
  { name: "Go", tools: ["go"], build: buildGoExample, passed: /--- PASS.*--- PASS/s },
]

for (const { name, tools, build, passed } of FRAMEWORKS) {
  describe.skipIf(missing(...tools) !== null)(`${name} (needs ${tools.join(", ")})`, () => {
    let example: Example
    beforeAll(async () => {
      example = await build()
    }, TIMEOUT_MS)

    test("starts its own cluster and removes it", async () => {
      const directory = scratch()
      const program = join(directory, "run belvedere")
      const script = `#!/bin/sh\nexec "$NODE" "$LAUNCHER" "$@" -- ${NODE_OPTIONS.join(" ")}\n`
      writeFileSync(program, script, { mode: 0o755 })
      const variables = { BELVEDERE_COMMAND: program, NODE: process.execPath, LAUNCHER, TMPDIR: directory }
      expect(await run(example, variables, 0)).toMatch(passed)
      expect(readdirSync(directory).filter((file) => file.startsWith("belvedere-"))).toEqual([])
    })

    test("attaches to a running cluster, and undoes its own faults only", async () => {
      const data = await runningCluster()
      const { url, token } = readControlEndpoint(data)!
      await belvedere("fault", "reply", "--table", "other.t", "--applied", "--data", data)
      for (const variables of [
        { BELVEDERE_CONTROL_URL: url, BELVEDERE_CONTROL_TOKEN: token },
        { BELVEDERE_DATA: data },
      ]) {
        expect(await run(example, variables, 0)).toMatch(passed)
        expect((await belvedere("fault", "list", "--data", data)).out).toBe("1  reply --table other.t --applied\n")
        const nodes = await fetch(`${url}/nodes`, { headers: { authorization: `Bearer ${token}` } })
        expect(await nodes.json()).toMatchObject({
          nodes: [{}, {}, { state: "running", lastEnd: { signal: "SIGKILL" } }],
        })
      }
      expect(await run(example, { BELVEDERE_CONTROL_URL: url, BELVEDERE_CONTROL_TOKEN: "x" }, 1)).toContain(
        "(HTTP 403)",
      )
    })

    test("works with two data centres", async () => {
      const data = await runningCluster("--nodes", "4", "--data-centers", "2", "--racks", "2")
      expect(await run(example, { BELVEDERE_DATA: data }, 0)).toMatch(passed)
    })

    test("explains why there is no cluster", async () => {
      const directory = scratch()
      expect(await run(example, {}, 1)).toContain("cannot run not-installed: put belvedere on the PATH")
      expect(await run(example, { BELVEDERE_DATA: directory }, 1)).toContain(`no cluster is running in ${directory}`)
    })
  })
}

function scratch(): string {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  return path
}

/** Resolves with the data directory of a cluster that runs until the test ends. */
async function runningCluster(...options: string[]): Promise<string> {
  const data = scratch()
  const cluster = await launch("belvedere start", data, FIRST_ADDRESS, ["--empty", ...options], NODE_OPTIONS)
  onTestFinished(async () => {
    cluster.process.kill("SIGTERM")
    await cluster.exit
  })
  return data
}

/** Resolves with the example's output if it exits with `expectedCode`. */
function run({ cwd, command }: Example, variables: NodeJS.ProcessEnv, expectedCode: number): Promise<string> {
  const noCluster = { BELVEDERE_CONTROL_URL: "", BELVEDERE_DATA: "", BELVEDERE_COMMAND: "not-installed" }
  const env = { ...process.env, ...noCluster, ...variables }
  return new Promise((resolve, reject) => {
    execFile(command[0], command.slice(1), { cwd, env, timeout: TIMEOUT_MS }, (error, stdout, stderr) => {
      const code = error === null ? 0 : error.code
      if (code === expectedCode) resolve(stdout + stderr)
      else reject(new Error(`${command.join(" ")} exited with ${code}:\n${stdout}${stderr}`))
    })
  })
}
