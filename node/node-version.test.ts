import { expect, onTestFinished, test, vi } from "vitest"
import manifest from "../package.json" with { type: "json" }
import { REQUIRED_NODE, checkNodeVersion } from "./launcher/node-version.mjs"

function checkAs(node: string): void {
  const versions = vi.spyOn(process, "versions", "get").mockReturnValue({ ...process.versions, node })
  onTestFinished(() => versions.mockRestore())
  checkNodeVersion()
}

test("the package requires the Node.js that its entry points check for", () => {
  expect(manifest.engines.node).toBe(`>=${REQUIRED_NODE}`)
})

test.for(["20.20.2", "25.14.0", "26.0.0", "26.9.0", "26.12.1"])("Node.js %s is refused", (version) => {
  expect(() => checkAs(version)).toThrow("needs Node.js 26.13 or newer")
})

test.for(["26.13.0", "26.100.0", "27.0.0", "28.0.0-nightly1"])("Node.js %s is accepted", (version) => {
  expect(() => checkAs(version)).not.toThrow()
})
