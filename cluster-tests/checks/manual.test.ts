// Keeps the manual short, and about the current release.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

/** Counted as `wc -w` does. Make room by leaving things out and by saying each thing once, and do not raise this. */
const MAX_WORDS = 90_000

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const PAGES = FILES.filter((file) => /^docs\/.*\.md$/.test(file))

test("the manual is within its budget of words", () => {
  expect(PAGES.map(read).join("\n").match(/\S+/g)?.length).toBeLessThanOrEqual(MAX_WORDS)
})

test("of the pages for users, only the one on upgrades names earlier releases", () => {
  const [, ...earlier] = Array.from(read("CHANGELOG.md").matchAll(/^## ([\d.]+)/gm), ([, version]) => version)
  expect(earlier).toContain("0.1.0")
  const named = PAGES.filter((page) => !/^docs\/(internals\/|operations\/upgrades\.md)/.test(page)).flatMap((page) =>
    (read(page).match(/(?<![:\d.])\d+(\.\d+)+/g) ?? [])
      .filter((text) => earlier.includes(text))
      .map((text) => `${page}: ${text}`),
  )
  expect(named).toEqual([])
})
