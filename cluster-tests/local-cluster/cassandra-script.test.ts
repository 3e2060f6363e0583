// The image's `cassandra` command outside a container. `echo` stands in for Node.js, and prints the node's arguments.
import { spawnSync } from "node:child_process"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { temporaryDirectory } from "../processes/launcher.ts"

test("a configuration directory without cassandra.yaml is reported", () => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  writeFileSync(join(path, "node"), '#!/bin/sh\necho "$@"\n', { mode: 0o755 })
  const env = { PATH: `${path}:${process.env["PATH"]}`, CASSANDRA_CONF: path }
  const script = join(import.meta.dirname, "../../docker/cassandra.sh")
  const run = () => spawnSync("sh", [script, "file", "-f"], { env, encoding: "utf8" })
  expect(run()).toMatchObject({ status: 0, stderr: expect.stringContaining(`${path}/cassandra.yaml is not a file`) })
  writeFileSync(join(path, "cassandra.yaml"), "")
  expect(run()).toMatchObject({ stderr: "", stdout: expect.stringContaining(`--config ${path}/cassandra.yaml`) })
})
