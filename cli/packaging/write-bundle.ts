// Bundles the modules of a program into a few scripts, which runtime/real/run-script.ts loads.
//
// Loading hundreds of modules dominates a node's startup, even with Node.js's compile cache, and a bundle loads in
// about a third of the CPU time. A V8 startup snapshot would be tied to one build of Node.js, and would freeze whatever
// modules read while loading. Drawbacks: an update of a bundled dependency takes effect only with a new bundle, and
// stack traces show positions in the bundle. BELVEDERE_BUNDLE=off runs the sources instead.
//
// The scripts are CommonJS and load built-in modules with `require`, because an `import` evaluates every export, and so
// loads code that a node never uses.
//
//   node write-bundle.ts ENTRY DIRECTORY [MODULE] [--embedded FILE] [--stamps]
//
// This writes DIRECTORY/main.cjs, which has the exports of ENTRY, and the chunks that it loads lazily.
//
// MODULE names a module that ENTRY imports lazily. If it is given, main.cjs leaves it out, and a process that needs it
// runs whole.cjs instead. That has the same exports, but holds MODULE and all its dependencies in one script, so that
// calls between them do not go through another script's exports.
//
// --embedded adds `loadEmbedded()` to whole.cjs, which resolves with the exports of FILE. They are in a lazy chunk, so
// the in-memory cluster shares the code of a node without slowing down its start.
//
// --stamps prints the stamps of the sources (source-stamps.ts) as JSON.
//
// This runs as a separate process because the bundler never releases its 280 MB of memory.
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path"
import { parseArgs } from "node:util"
import { build } from "rolldown"
import { type SourceStamp, stampOf } from "./source-stamps.ts"

/** The packages that every start needs, and their dependencies. All other packages stay external. */
const INCLUDED = ["commander", "ws", "msgpack-lite", "event-lite", "ieee754", "int64-buffer", "isarray"]
/**
 * The commands that node/launch.mjs does not run from a bundle. ENTRY's lazy imports of them point to the original
 * modules, which keeps two more copies out of the package.
 */
const UNBUNDLED = /^\.\/(?:(?:backup|chaos|import|shell|simulate|sstables)\/|cdc-command|sstable-dump|view-command)/
/** whole.cjs runs only a node, so the commands of main.cjs are left out of it in the same way. */
const ONLY_IN_MAIN = /^\.\/(?:local|nodetool)\//
const ROOT = "\0root"

const { values, positionals } = parseArgs({
  options: { stamps: { type: "boolean" }, embedded: { type: "string" } },
  allowPositionals: true,
})
const [entry, directory, module] = positionals.map((path) => resolve(path)) as [string, string, string?]
const stamps = new Map<string, SourceStamp>()
const exported = `export * from ${JSON.stringify(entry)}`
const embedded =
  values.embedded === undefined
    ? ""
    : `export const loadEmbedded = () => import(${JSON.stringify(resolve(values.embedded))})`
await Promise.all([
  write("main", exported, module),
  module === undefined ? null : write("whole", `${exported}\nimport ${JSON.stringify(module)}\n${embedded}`),
])
writeFileSync(join(directory, "LICENSES"), licenses())
if (values.stamps === true) console.log(JSON.stringify([...stamps.values()]))

async function write(name: string, root: string, without?: string): Promise<void> {
  await build({
    input: { [name]: ROOT },
    platform: "node",
    makeAbsoluteExternalsRelative: false,
    external: (id, from) =>
      (id !== ROOT && !id.startsWith(".") && !isAbsolute(id) && !INCLUDED.includes(id)) ||
      (from !== undefined && resolve(dirname(from), id) === without),
    plugins: [
      { name: "sources", resolveId: (id) => (id === ROOT ? id : null), load: (id) => (id === ROOT ? root : load(id)) },
      {
        name: "unbundled",
        resolveId: (id, from, { kind }) =>
          from === entry &&
          kind === "dynamic-import" &&
          (UNBUNDLED.test(id) || (name === "whole" && ONLY_IN_MAIN.test(id)))
            ? { id: pathFromBundle(resolve(dirname(entry), id)), external: true }
            : null,
      },
    ],
    logLevel: "silent",
    output: {
      dir: directory,
      format: "cjs",
      strict: true,
      dynamicImportInCjs: false,
      comments: false,
      // Strip whitespace, because every node keeps the script's text in memory. Names are kept.
      // A single character beyond ASCII would double the size of that text, and slow down its decoding.
      minify: { compress: false, mangle: false, codegen: { removeWhitespace: true, asciiOnly: true } },
      entryFileNames: "[name].cjs",
      chunkFileNames: `${name}-[name].cjs`,
      codeSplitting: { groups: [{ name: "first", tags: ["$initial"] }] },
    },
  })
}

function load(path: string): string | null {
  if (!isAbsolute(path)) return null
  // Take the stamp before the first read, so that a concurrent change makes the bundle appear stale, never fresh.
  if (!stamps.has(path)) stamps.set(path, stampOf(path))
  // msgpack-lite calls the deprecated Buffer constructor on load, and Node.js suppresses the warning only for code in
  // node_modules.
  const source = readFileSync(path, "utf8").replace("new Buffer(size)", "Buffer.alloc(size)")
  return withOriginalLocation(source, pathFromBundle(path))
}

function pathFromBundle(path: string): string {
  return relative(directory, path).replaceAll(sep, "/")
}

/**
 * Rewrites `import.meta.url` and `import.meta.dirname` to point to the module's original location, which is `path`
 * relative to the bundle. Modules use them to find their workers and data files.
 */
function withOriginalLocation(source: string, path: string): string {
  return source.replaceAll(/\bimport\.meta\.(?:url|dirname)\b/g, (property) =>
    property.endsWith("url")
      ? `new URL(${JSON.stringify(path)}, ${property}).href`
      : `${property}.concat(${JSON.stringify(`/${dirname(path)}`)})`,
  )
}

/** Returns the licence texts of the bundled packages. */
function licenses(): string {
  const packages = new Set([...stamps.keys()].flatMap((path) => /^.*[\\/]node_modules[\\/][^\\/]+/.exec(path) ?? []))
  return [...packages]
    .toSorted()
    .map((folder) => {
      const text = readFileSync(join(folder, existsSync(join(folder, "LICENSE")) ? "LICENSE" : "README.md"), "utf8")
      return `${basename(folder)}\n\n${text}`
    })
    .join("\n\n")
}
