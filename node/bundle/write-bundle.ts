// Joins the modules of a program into a few files (docs/decisions/0060-bundle.md). Packages stay where they are.
//
//   node write-bundle.ts ENTRY DIRECTORY [--stamps]
//
// writes DIRECTORY/main.mjs, which exports what ENTRY does, and what that loads later. --stamps prints those of the sources as JSON.
// A process of its own, because the bundler never gives its 280 MB back.
import { readFileSync } from "node:fs"
import { dirname, isAbsolute, relative, resolve, sep } from "node:path"
import { build } from "rolldown"
import { type SourceStamp, stampOf } from "./source-stamps.ts"

/** Required, not imported: an import looks at every export, and so loads all that Node.js and these packages would load only when it is used. */
const REQUIRED = /^(node:(?!module$).*|commander|msgpack-lite)$/

const [entry, directory] = process.argv.slice(2, 4).map((path) => resolve(path)) as [string, string]
const stamps: SourceStamp[] = []

await build({
  input: { main: entry },
  platform: "node",
  // The simulator's commands never run from the command line's bundle, and would cut it into more files.
  external: (name) => !REQUIRED.test(name) && ((!name.startsWith(".") && !isAbsolute(name)) || name.startsWith("../simulation/commands/")),
  plugins: [{ name: "sources", resolveId: (name) => (REQUIRED.test(name) ? name : null), load }],
  logLevel: "silent",
  output: { dir: directory, entryFileNames: "[name].mjs", chunkFileNames: "[name].mjs", comments: false },
})
if (process.argv.includes("--stamps")) console.log(JSON.stringify(stamps))

function load(path: string): string | null {
  if (REQUIRED.test(path)) return `module.exports = process.getBuiltinModule("node:module").createRequire(import.meta.url)(${JSON.stringify(path)})`
  if (!isAbsolute(path)) return null
  // Stamped before it is read: a change in between makes the bundle look old, never new.
  stamps.push(stampOf(path))
  return withOwnPlace(readFileSync(path, "utf8"), relative(directory, path).replaceAll(sep, "/"))
}

/** Modules find workers and files beside themselves, so `import.meta` goes on saying where they were: at `path` from the bundle. */
function withOwnPlace(source: string, path: string): string {
  return source.replaceAll(/\bimport\.meta\.(?:url|dirname)\b/g, (property) =>
    property.endsWith("url") ? `new URL(${JSON.stringify(path)}, ${property}).href` : `${property}.concat(${JSON.stringify(`/${dirname(path)}`)})`)
}
