// Keeps the manual about the current release.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const PAGES = FILES.filter((file) => /^docs\/.*\.md$/.test(file))

test("of the pages for users, only those on upgrades name earlier releases", () => {
  const table = read("docs/operations/older-releases.md").matchAll(/^\| ([\d.]+) \| \w+ \|/gm)
  const earlier = Array.from(table, ([, version]) => version)
  expect(earlier).toContain("0.1.0")
  const exempt = /^docs\/(internals\/|operations\/(upgrades|older-releases)\.md)/
  const named = PAGES.filter((page) => !exempt.test(page)).flatMap((page) =>
    (read(page).match(/(?<![:\d.])\d+(\.\d+)+/g) ?? [])
      .filter((text) => earlier.includes(text))
      .map((text) => `${page}: ${text}`),
  )
  expect(named).toEqual([])
})

test("the changelog has the last two releases", () => {
  expect(read("CHANGELOG.md").match(/^## /gm)).toHaveLength(2)
})
