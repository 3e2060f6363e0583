// Caches the bundled program in a checkout. The bundle is built on first use, and rebuilt when a source file changes.
//
// Several processes may build it concurrently. Each writes its own directory and then installs the index with an atomic
// rename, so no process sees a partial bundle. Older bundles are kept for a while, because processes that are running
// from them load further chunks lazily.
import { basename, join } from "node:path"
import { type SourceStamp, isUnchanged } from "./source-stamps.ts"

// Avoid `import` here: importing a built-in module reads every export, which loads all its lazy dependencies.
const { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } =
  process.getBuiltinModule("node:fs")

/** The ENTRY and MODULE arguments of write-bundle.ts. */
type Program = readonly [entry: string, module?: string]

/** Describes the current bundle. Serialized as JSON in index.json; property names are part of the format. */
interface Index {
  readonly entry: string
  /** The name of the bundle's directory. */
  readonly name: string
  readonly sources: readonly SourceStamp[]
}

const INDEX = "index.json"
const KEPT_BUNDLES = 20

/**
 * Returns the directory of the program's bundle under `cache`, and builds the bundle first if necessary. Returns null
 * if it cannot be built: the bundler is missing, the cache is not writable, or a source has an error (which Node.js
 * reports when it runs the sources). All paths are absolute.
 */
export async function cachedBundle(program: Program, cache: string): Promise<string | null> {
  return freshBundle(program[0], cache) ?? newBundle(program, cache).catch(() => null)
}

function freshBundle(entry: string, cache: string): string | null {
  try {
    const index = JSON.parse(readFileSync(join(cache, INDEX), "utf8")) as Index
    const directory = join(cache, index.name)
    return index.entry === entry && existsSync(join(directory, "main.cjs")) && index.sources.every(isUnchanged)
      ? directory
      : null
  } catch {
    // The index is missing or unreadable, so the bundle must be built.
    return null
  }
}

async function newBundle([entry, module]: Program, cache: string): Promise<string> {
  // This throws in a checkout that was installed without development dependencies.
  import.meta.resolve("rolldown")
  const { execFileSync } = await import("node:child_process")
  mkdirSync(cache, { recursive: true })
  const old = readdirSync(cache)
    .filter((name) => name !== INDEX)
    .toSorted()
    .slice(0, -KEPT_BUNDLES)
  for (const name of old) rmSync(join(cache, name), { recursive: true, force: true })
  const directory = mkdtempSync(join(cache, `${Date.now()}-`))
  const args = [
    join(import.meta.dirname, "write-bundle.ts"),
    entry,
    directory,
    ...(module === undefined ? [] : [module]),
    "--stamps",
  ]
  const sources = JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8", stdio: "pipe" })) as SourceStamp[]
  writeFileSync(join(directory, INDEX), JSON.stringify({ entry, name: basename(directory), sources } satisfies Index))
  renameSync(join(directory, INDEX), join(cache, INDEX))
  return directory
}
