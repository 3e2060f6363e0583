// Runs docker/compose.yaml with an overlay for passwords and TLS. Needs a compose command and the local port 9042:
//
//   COMPOSE="docker compose" .ci/containers npm run test:containers -- compose
import { execFile } from "node:child_process"
import { chmodSync, writeFileSync } from "node:fs"
import { promisify } from "node:util"
import { expect, onTestFinished, test } from "vitest"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { restartUnderLoad, securedBy } from "../upgrades/rolling-load.ts"
import { IMAGE } from "./image.ts"

const [PROGRAM = "", ...PROGRAM_ARGS] = process.env["COMPOSE"]?.split(" ") ?? []

test.skipIf(PROGRAM === "")("no request fails during a rolling restart", async () => {
  const certificates = makeCertificates()
  const [directory, overlay] = [certificates.path(""), certificates.path("secured.json")]
  for (const path of [directory, certificates.server, certificates.authority]) chmodSync(path, 0o755)
  const service = { image: IMAGE, command: securedBy(certificates), volumes: [`${directory}:${directory}:ro`] }
  writeFileSync(overlay, JSON.stringify({ services: { node1: service, node2: service, node3: service } }))
  const compose = async (...args: string[]): Promise<string> =>
    (
      await promisify(execFile)(PROGRAM, [
        ...PROGRAM_ARGS,
        "-p",
        `belvedere${process.pid}`,
        "-f",
        "docker/compose.yaml",
        "-f",
        overlay,
        ...args,
      ])
    ).stdout
  const started = (node: number, times: number): Promise<void> =>
    expect
      .poll(() => compose("logs", `node${node}`), { timeout: 120_000, interval: 500 })
      .toMatch(new RegExp(`(Startup complete[^]*){${times}}`))
  onTestFinished(() => compose("down", "--volumes").then(certificates.remove))
  await compose("up", "-d")
  for (const node of [1, 2, 3]) await started(node, 1)
  const address = (await compose("exec", "-T", "node1", "node", "/opt/belvedere/docker/address.mjs")).trim()
  await restartUnderLoad(address, certificates, (node) =>
    compose("restart", `node${node}`).then(() => started(node, 2)),
  )
})
