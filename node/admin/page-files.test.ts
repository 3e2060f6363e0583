import { expect, test } from "vitest"
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"

test("a package reads its bundle once", async ({ onTestFinished }) => {
  const root = mkdtempSync(join(tmpdir(), "page-files-"))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const copy = join(root, "node/admin/page-files.ts")
  mkdirSync(join(root, "node/admin"), { recursive: true })
  copyFileSync(new URL("page-files.ts", import.meta.url), copy)
  writeFileSync(join(root, "console.json"), JSON.stringify({ stamps: {} }))
  const { loadPageBundle } = (await import(copy)) as { loadPageBundle: () => Promise<object> }
  expect(await loadPageBundle()).toBe(await loadPageBundle())
})
