// Keeps the manual about the current release.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const PAGES = FILES.filter((file) => /^docs\/.*\.md$/.test(file))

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
