// Bundles the console (console/) and its libraries into one JSON file, which node/admin/page-files.ts serves.
//
//   node write-console.ts FILE [--stamps]
//
// --stamps records the sources' modification times, by which a checkout detects that the file is out of date.
import { globSync, mkdirSync, readFileSync, readdirSync, renameSync, statSync, writeFileSync } from "node:fs"
import { dirname, isAbsolute, join, resolve } from "node:path"
import { fileURLToPath } from "node:url"
import { parseArgs } from "node:util"
import { build } from "rolldown"
import type { PageBundle } from "../../node/admin/page-files.ts"

const SOURCES = resolve(import.meta.dirname, "../../console")
const LIBRARY_STYLES = fileURLToPath(import.meta.resolve("uplot/dist/uPlot.min.css"))

const { values, positionals } = parseArgs({ options: { stamps: { type: "boolean" } }, allowPositionals: true })
const target = resolve(positionals[0] ?? "dist/console.json")
const stamps: Record<string, number> = {}
// A folder's time changes when a style sheet is added to it.
for (const folder of [".", ...globSync("*/", { cwd: SOURCES })]) stamp(join(SOURCES, folder))
const { output } = await build({
  input: join(SOURCES, "main.ts"),
  platform: "browser",
  plugins: [{ name: "stamps", load: (id) => void (isAbsolute(id) && stamp(id)) }],
  onLog(level, log, handle) {
    handle(log.code === "UNRESOLVED_IMPORT" ? "error" : level, log)
  },
  write: false,
  output: { format: "esm", minify: true, comments: false, codeSplitting: false },
})
// The frame's styles come first, so that a panel can override them.
const styles = new Set(["frame/*.css", "*/*.css"].flatMap((each) => globSync(each, { cwd: SOURCES }).toSorted()))
const bundle: PageBundle = {
  html: read("index.html"),
  script: output[0].code,
  styles: [LIBRARY_STYLES, ...styles].map(read).join("\n"),
  licenses: licenses(),
  stamps: values.stamps === true ? stamps : {},
}
mkdirSync(dirname(target), { recursive: true })
// Several nodes may build at once.
writeFileSync(`${target}.${process.pid}`, JSON.stringify(bundle))
renameSync(`${target}.${process.pid}`, target)

/** Call this before reading the file, so that a concurrent change makes the bundle appear stale, never fresh. */
function stamp(path: string): void {
  stamps[path] ??= statSync(path).mtimeMs
}

function read(name: string): string {
  stamp(resolve(SOURCES, name))
  return readFileSync(resolve(SOURCES, name), "utf8")
}

/** Returns the licence texts of the bundled packages. */
function licenses(): string {
  const pattern = /^.*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/
  const folders = new Set(Object.keys(stamps).flatMap((path) => pattern.exec(path) ?? []))
  return [...folders]
    .toSorted()
    .map((folder) => {
      const file = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name))
      if (file === undefined) throw new Error(`${folder} has no licence file`)
      return `${folder.replace(/^.*node_modules./, "")}\n\n${readFileSync(join(folder, file), "utf8")}`
    })
    .join("\n\n")
}
