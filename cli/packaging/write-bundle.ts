// Joins the modules of a program into a few scripts, for runtime/real/run-script.ts (docs/decisions/0060-bundle.md).
//
//   node write-bundle.ts ENTRY DIRECTORY [MODULE] [--stamps]
//
// writes DIRECTORY/main.cjs, which exports what ENTRY does, and what that loads later. With MODULE, one that ENTRY would load later, there
// is a whole.cjs too: the same, but MODULE and all it needs are in one script, in which a call is no look-up in another one's exports.
// main.cjs then leaves MODULE out: whoever needs it runs whole.cjs.
// --stamps prints those of the sources as JSON. A process of its own, because the bundler never gives its 280 MB back.
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path"
import { parseArgs } from "node:util"
import { build } from "rolldown"
import { type SourceStamp, stampOf } from "./source-stamps.ts"

/** Packages that every start needs, with theirs. All others stay where they are. */
const INCLUDED = ["commander", "ws", "msgpack-lite", "event-lite", "ieee754", "int64-buffer", "isarray"]
const ROOT = "\0root"

const { values, positionals } = parseArgs({ options: { stamps: { type: "boolean" } }, allowPositionals: true })
const [entry, directory, module] = positionals.map((path) => resolve(path)) as [string, string, string?]
const stamps = new Map<string, SourceStamp>()
const exported = `export * from ${JSON.stringify(entry)}`
await Promise.all([
  write("main", exported, module),
  module === undefined ? null : write("whole", `${exported}\nimport ${JSON.stringify(module)}`),
])
writeFileSync(join(directory, "LICENSES"), licenses())
if (values.stamps === true) console.log(JSON.stringify([...stamps.values()]))

async function write(name: string, root: string, without?: string): Promise<void> {
  await build({
    input: { [name]: ROOT },
    platform: "node",
    // The simulator's commands never run from the command line's bundle, and would cut it into more files.
    external: (id, from) =>
      (id !== ROOT && !id.startsWith(".") && !isAbsolute(id) && !INCLUDED.includes(id)) ||
      id.startsWith("./simulate/") ||
      (from !== undefined && resolve(dirname(from), id) === without),
    plugins: [
      { name: "sources", resolveId: (id) => (id === ROOT ? id : null), load: (id) => (id === ROOT ? root : load(id)) },
    ],
    logLevel: "silent",
    output: {
      dir: directory,
      format: "cjs",
      strict: true,
      dynamicImportInCjs: false,
      comments: false,
      // Scripts that have a whole node go without white space, for the size of the package. Names stay.
      minify: without === undefined && { compress: false, mangle: false, codegen: { removeWhitespace: true } },
      entryFileNames: "[name].cjs",
      chunkFileNames: `${name}-[name].cjs`,
      codeSplitting: { groups: [{ name: "first", tags: ["$initial"] }] },
    },
  })
}

function load(path: string): string | null {
  if (!isAbsolute(path)) return null
  // Stamped before it is first read: a change in between makes the bundle look old, never new.
  if (!stamps.has(path)) stamps.set(path, stampOf(path))
  // msgpack-lite calls it when it is loaded, and Node.js keeps quiet about that only below node_modules.
  const source = readFileSync(path, "utf8").replace("new Buffer(size)", "Buffer.alloc(size)")
  return withOwnPlace(source, relative(directory, path).replaceAll(sep, "/"))
}

/** Modules find workers and files beside themselves, so `import.meta` goes on saying where they were: at `path` from the bundle. */
function withOwnPlace(source: string, path: string): string {
  return source.replaceAll(/\bimport\.meta\.(?:url|dirname)\b/g, (property) =>
    property.endsWith("url")
      ? `new URL(${JSON.stringify(path)}, ${property}).href`
      : `${property}.concat(${JSON.stringify(`/${dirname(path)}`)})`,
  )
}

/** Of the packages whose code is in the scripts. */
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
