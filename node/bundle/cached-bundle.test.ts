import { execFileSync } from "node:child_process"
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { pathToFileURL } from "node:url"
import { expect, onTestFinished, test } from "vitest"
import { cachedBundle } from "./cached-bundle.ts"

function program(): { entry: string; part: string; cache: string } {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "belvedere bundle-")))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const paths = { entry: join(root, "entry.ts"), part: join(root, "part.ts"), cache: join(root, "cache") }
  writeFileSync(paths.entry, 'console.log((await import("./part.ts")).said)')
  writeFileSync(paths.part, 'export const said: string = "first"')
  return paths
}

const run = (path: string): string => execFileSync(process.execPath, [path], { encoding: "utf8" }).trim()

test("a bundle is used again until a source changes, and its modules know where they came from", async () => {
  const { entry, part, cache } = program()
  const first = await cachedBundle(entry, cache)
  expect(await cachedBundle(entry, cache)).toBe(first)
  writeFileSync(part, "export const said = import.meta.url")
  const second = await cachedBundle(entry, cache)
  expect([run(first), run(second)]).toEqual(["first", pathToFileURL(part).href])
  rmSync(dirname(second), { recursive: true })
  expect(run(await cachedBundle(entry, cache))).toBe(pathToFileURL(part).href)
})

test("the sources run where there can be no bundle", async () => {
  const { entry, part, cache } = program()
  expect(await cachedBundle(entry, join(part, "below a file"))).toBe(entry)
  await cachedBundle(entry, cache)
  writeFileSync(part, "export const =")
  expect(await cachedBundle(entry, cache)).toBe(entry)
})
