import { expect, test } from "vitest"
import { toolchainPackages } from "../../node/launcher/private-node.mjs"

/** The oldest release that is known to have `proxyEnv`, and to let node/launch.mjs size libuv's thread pool. */
const OLDEST = "24.11.1"

test("every platform's Node.js has what a node relies on", () => {
  const pins = Object.entries(toolchainPackages())
  expect(pins.filter(([, version]) => version.localeCompare(OLDEST, "en", { numeric: true }) < 0)).toEqual([])
})
