// The bundle of a checkout: made when it is first needed, and again when one of its sources has changed.
//
// Several processes may do so at once. Each writes a directory of its own and then puts the index in place by a rename, so nobody
// sees half a bundle. Older bundles stay for a while, since processes that run from them load more of them later.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { basename, join } from "node:path"
import { type SourceStamp, isUnchanged } from "./source-stamps.ts"

interface Index {
  readonly entry: string
  /** Of the bundle's directory. */
  readonly name: string
  readonly sources: readonly SourceStamp[]
}

const INDEX = "index.json"
const KEPT_BUNDLES = 20

/**
 * The path of a module that exports what `entry` does: its bundle under `cache`, or `entry` itself where none can be made (no bundler,
 * no right to write, or a mistake in a source, which Node.js then reports). Both paths are absolute.
 */
export async function cachedBundle(entry: string, cache: string): Promise<string> {
  return freshBundle(entry, cache) ?? newBundle(entry, cache).catch(() => entry)
}

function freshBundle(entry: string, cache: string): string | null {
  try {
    const index = JSON.parse(readFileSync(join(cache, INDEX), "utf8")) as Index
    const main = join(cache, index.name, "main.mjs")
    return index.entry === entry && existsSync(main) && index.sources.every(isUnchanged) ? main : null
  } catch {
    // No index yet.
    return null
  }
}

async function newBundle(entry: string, cache: string): Promise<string> {
  // Throws in a checkout that was installed without the packages for development.
  import.meta.resolve("rolldown")
  const { execFileSync } = await import("node:child_process")
  mkdirSync(cache, { recursive: true })
  const old = readdirSync(cache).filter((name) => name !== INDEX).toSorted().slice(0, -KEPT_BUNDLES)
  for (const name of old) rmSync(join(cache, name), { recursive: true, force: true })
  const directory = mkdtempSync(join(cache, `${Date.now()}-`))
  const words = [join(import.meta.dirname, "write-bundle.ts"), entry, directory, "--stamps"]
  const sources = JSON.parse(execFileSync(process.execPath, words, { encoding: "utf8", stdio: "pipe" })) as SourceStamp[]
  writeFileSync(join(directory, INDEX), JSON.stringify({ entry, name: basename(directory), sources } satisfies Index))
  renameSync(join(directory, INDEX), join(cache, INDEX))
  return join(directory, "main.mjs")
}
