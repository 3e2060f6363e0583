#!/usr/bin/env node
// The first file that runs, in plain JavaScript, so that an older Node.js gets one clear sentence and not a syntax error.
import * as module from "node:module"
import { fileURLToPath, pathToFileURL } from "node:url"

const major = Number(process.versions.node.split(".")[0])
if (major < 24) {
  console.error(`Belvedere needs Node.js 24 or newer, and this is ${process.version}: run it through npm or npx (the right one is installed with the package), or install Node.js 24.`)
  process.exit(1)
}
// The compiled form of every module is kept on disk: the second start loads in half the time.
module.enableCompileCache()
const { main } = await loadMain()
await main(process.argv)

/** Commands whose start counts run from a bundle of the modules (docs/decisions/0060-bundle.md). */
async function loadMain() {
  const isBundled = ["start", "node", "nodetool"].includes(process.argv[2]) && process.env.BELVEDERE_BUNDLE !== "off"
  if (!isBundled) return import("./main.ts")
  const beside = (path) => fileURLToPath(new URL(path, import.meta.url))
  const built = beside("../bundle/main.mjs")
  if (process.getBuiltinModule("node:fs").existsSync(built)) return import(pathToFileURL(built).href)
  const { cachedBundle } = await import("./bundle/cached-bundle.ts")
  return import(pathToFileURL(await cachedBundle(beside("./main.ts"), beside("../node_modules/.cache/belvedere-bundle"))).href)
}
