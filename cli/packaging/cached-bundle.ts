// The bundle of a checkout: made when it is first needed, and again when one of its sources has changed.
//
// Several processes may do so at once. Each writes a directory of its own and then puts the index in place by a rename, so nobody
// sees half a bundle. Older bundles stay for a while, since processes that run from them load more of them later.
import { basename, join } from "node:path"
import { type SourceStamp, isUnchanged } from "./source-stamps.ts"

// Not imported: an import reads every export, and so loads all that lies behind them.
const { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } =
  process.getBuiltinModule("node:fs")

/** ENTRY and MODULE of write-bundle.ts. */
type Program = readonly [entry: string, module?: string]

interface Index {
  readonly entry: string
  /** Of the bundle's directory. */
  readonly name: string
  readonly sources: readonly SourceStamp[]
}

const INDEX = "index.json"
const KEPT_BUNDLES = 20

/**
 * The directory of the program's bundle under `cache`; null where none can be made (no bundler, no right to write, or a mistake in a
 * source, which Node.js reports when it runs them). All paths are absolute.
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
    // No index yet.
    return null
  }
}

async function newBundle([entry, module]: Program, cache: string): Promise<string> {
  // Throws in a checkout that was installed without the packages for development.
  import.meta.resolve("rolldown")
  const { execFileSync } = await import("node:child_process")
  mkdirSync(cache, { recursive: true })
  const old = readdirSync(cache)
    .filter((name) => name !== INDEX)
    .toSorted()
    .slice(0, -KEPT_BUNDLES)
  for (const name of old) rmSync(join(cache, name), { recursive: true, force: true })
  const directory = mkdtempSync(join(cache, `${Date.now()}-`))
  const words = [
    join(import.meta.dirname, "write-bundle.ts"),
    entry,
    directory,
    ...(module === undefined ? [] : [module]),
    "--stamps",
  ]
  const sources = JSON.parse(
    execFileSync(process.execPath, words, { encoding: "utf8", stdio: "pipe" }),
  ) as SourceStamp[]
  writeFileSync(join(directory, INDEX), JSON.stringify({ entry, name: basename(directory), sources } satisfies Index))
  renameSync(join(directory, INDEX), join(cache, INDEX))
  return directory
}
