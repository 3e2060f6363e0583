// The pytest fixture's column of the crossed test. It is in this tier because it installs the package with pip.
import { execFile } from "node:child_process"
import { copyFileSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"
import { afterAll } from "vitest"
import { buildPytestExample } from "../clients/program-builds.ts"
import { LAUNCHER, temporaryDirectory } from "../processes/launcher.ts"
import { NODE_OPTIONS, START_OPTIONS } from "./crossed-cluster.ts"
import { CREATE, FILL } from "./kinds.ts"
import { type Check, cross, hasRows } from "./tool.ts"

const scratch = temporaryDirectory()
afterAll(() => scratch.remove())

cross([{ name: "pytest", run }], () => scratch.path)

async function run(cwd: string): Promise<Check> {
  const [pytest = ""] = (await buildPytestExample()).command
  const args = [...START_OPTIONS, "--init", "schema.cql", "--", ...NODE_OPTIONS]
  writeFileSync(join(cwd, "pytest.ini"), `[pytest]\nbelvedere_args = ${args.join(" ")}\n`)
  writeFileSync(join(cwd, "schema.cql"), CREATE + FILL)
  writeFileSync(join(cwd, "belvedere"), '#!/bin/sh\nexec "$NODE" "$LAUNCHER" "$@"\n', { mode: 0o755 })
  copyFileSync(join(import.meta.dirname, "testdata/test_read_all.py"), join(cwd, "test_read_all.py"))
  const cluster = { BELVEDERE_CONTROL_URL: "", BELVEDERE_DATA: "", BELVEDERE_COMMAND: join(cwd, "belvedere") }
  await promisify(execFile)(pytest, { cwd, env: { ...process.env, ...cluster, NODE: process.execPath, LAUNCHER } })
  return hasRows(JSON.parse(readFileSync(join(cwd, "rows.json"), "utf8")))
}
