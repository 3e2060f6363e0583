#!/usr/bin/env node
// The first file that runs, in plain JavaScript, so that an older Node.js gets one clear sentence and not a syntax error.
import * as module from "node:module"
import { join } from "node:path"

const major = Number(process.versions.node.split(".")[0])
if (major < 24) {
  console.error(`Belvedere needs Node.js 24 or newer, and this is ${process.version}: run it through npm or npx (the right one is installed with the package), or install Node.js 24.`)
  process.exit(1)
}
// The compiled form of every module is kept on disk: the second start loads in half the time.
module.enableCompileCache()
const bundle = await findBundle()
if (bundle === null) await (await import("./main.ts")).main(process.argv)
else {
  const scripts = new (await import("../runtime/real/run-script.ts")).Scripts()
  process.once("exit", () => scripts.keep("ended"))
  await scripts.run(join(bundle, process.argv[2] === "node" ? "whole.cjs" : "main.cjs")).main(process.argv)
  scripts.keep("started")
}

/** Commands whose start counts run from a bundle of the modules (docs/decisions/0060-bundle.md): its directory, or null. */
async function findBundle() {
  if (!["start", "node", "nodetool"].includes(process.argv[2]) || process.env.BELVEDERE_BUNDLE === "off") return null
  const beside = (path) => join(import.meta.dirname, path)
  if (process.getBuiltinModule("node:fs").existsSync(beside("../bundle/main.cjs"))) return beside("../bundle")
  const { cachedBundle } = await import("./bundle/cached-bundle.ts")
  return cachedBundle([beside("main.ts"), beside("node-process.ts")], beside("../node_modules/.cache/belvedere-bundle"))
}
