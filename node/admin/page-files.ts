// Loads the files of the console. A package has them in dist/console.json. A checkout builds them when the page is first
// requested, and again after a source has changed.
import { existsSync, readFileSync, statSync } from "node:fs"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"

/** The content of the JSON file that cli/packaging/write-console.ts writes. */
export interface PageBundle {
  readonly html: string
  readonly script: string
  readonly styles: string
  readonly licenses: string
  /** The modification time of each source, by its path. Empty in a package. */
  readonly stamps: Readonly<Record<string, number>>
}

const BUILD_TIMEOUT_MS = 120_000

let loaded: PageBundle | null = null
let pending: Promise<PageBundle> | null = null

export async function loadPageBundle(): Promise<PageBundle> {
  if (loaded !== null && isCurrent(loaded)) return loaded
  pending ??= load().finally(() => (pending = null))
  loaded = await pending
  return loaded
}

async function load(): Promise<PageBundle> {
  const packaged = fromRoot("console.json")
  if (existsSync(packaged)) return read(packaged)
  const cached = fromRoot("node_modules/.cache/belvedere-console.json")
  const bundle = existsSync(cached) ? read(cached) : null
  // A cache that was copied from another checkout describes that checkout's sources.
  if (bundle?.stamps[fromRoot("console/main.ts")] !== undefined && isCurrent(bundle)) return bundle
  // The bundler runs in its own process, because it never releases its memory.
  const { execFile } = await import("node:child_process")
  const args = [fromRoot("cli/packaging/write-console.ts"), cached, "--stamps"]
  await promisify(execFile)(process.execPath, args, { timeout: BUILD_TIMEOUT_MS })
  return read(cached)
}

function isCurrent({ stamps }: PageBundle): boolean {
  return Object.entries(stamps).every(([path, atMs]) => statSync(path, { throwIfNoEntry: false })?.mtimeMs === atMs)
}

function read(path: string): PageBundle {
  return JSON.parse(readFileSync(path, "utf8")) as PageBundle
}

/** The root is the checkout, or a package's dist folder. */
function fromRoot(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url))
}
