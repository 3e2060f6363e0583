import { execFileSync } from "node:child_process"
import { mkdtempSync, readFileSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { expect, onTestFinished, test } from "vitest"
import { cachedBundle } from "./cached-bundle.ts"

function program(): { entry: string; part: string; cache: string } {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "belvedere bundle-")))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const paths = { entry: join(root, "entry.ts"), part: join(root, "part.ts"), cache: join(root, "cache") }
  writeFileSync(paths.entry, 'void import("./part.ts").then(({ said }) => console.log(said))')
  writeFileSync(paths.part, 'export const said: string = "first"')
  return paths
}

const run = (bundle: string | null, script = "main.cjs"): string =>
  execFileSync(process.execPath, [join(bundle as string, script)], { encoding: "utf8" }).trim()

test("a bundle is reused until a source changes, and its modules keep their original import.meta.url", async () => {
  const { entry, part, cache } = program()
  const first = await cachedBundle([entry], cache)
  expect(await cachedBundle([entry], cache)).toBe(first)
  writeFileSync(part, "export const said = import.meta.url")
  const second = await cachedBundle([entry], cache)
  expect([run(first), run(second)]).toEqual(["first", pathToFileURL(part).href])
  rmSync(second as string, { recursive: true })
  expect(run(await cachedBundle([entry], cache))).toBe(pathToFileURL(part).href)
})

test("a dynamically imported module can be bundled into the same script as the others", async () => {
  const { entry, part, cache } = program()
  const bundle = await cachedBundle([entry, part], cache)
  expect(run(bundle, "whole.cjs")).toBe("first")
  expect(readdirSync(bundle as string).filter((name) => name.includes("part"))).toEqual([])
})

test("returns null when no bundle can be built, so that the sources run instead", async () => {
  const { entry, part, cache } = program()
  expect(await cachedBundle([entry], join(part, "below a file"))).toBeNull()
  await cachedBundle([entry], cache)
  writeFileSync(part, "export const =")
  expect(await cachedBundle([entry], cache)).toBeNull()
})

test("bundled packages load without a warning from any folder, and their licences are written beside the bundle", async () => {
  const bundle = (await cachedBundle(
    [join(import.meta.dirname, "../../node/metadata/control-message.ts")],
    program().cache,
  )) as string
  execFileSync(process.execPath, ["--throw-deprecation", join(bundle, "main.cjs")], { stdio: "pipe" })
  expect(readFileSync(join(bundle, "LICENSES"), "utf8")).toMatch(/^msgpack-lite\n\n.*MIT/m)
})
