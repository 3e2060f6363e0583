// Checks that the pages' links lead to existing files and headings, and that the pages which comments cite exist.
import { existsSync, readFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { expect, test } from "vitest"
import { FILES as ALL_FILES, ROOT } from "./repository.ts"

const FILES = ALL_FILES.filter((file) => /\.(md|ts|mjs|cql)$/.test(file))

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const proseOf = (page: string): string => read(page).replaceAll(/^```[^]*?^```/gm, "")

test("every link of a page leads to a file or a heading", () => {
  const broken = FILES.filter((file) => file.endsWith(".md")).flatMap((page) =>
    [...proseOf(page).matchAll(/\]\(([^\s():#]*)(?:#([^\s()]+))?\)/g)].flatMap(([link, path, anchor]) => {
      const target = path ? join(dirname(page), path) : page
      const exists = existsSync(join(ROOT, target)) && (anchor === undefined || anchorsOf(target).includes(anchor))
      return exists ? [] : [`${page}: ${link}`]
    }),
  )
  expect(broken).toEqual([])
})

test("the manual's index lists every page", () => {
  const index = "docs/README.md"
  const listed = [...proseOf(index).matchAll(/\]\(([^\s()#]+)\)/g)].map(([, path = ""]) => join("docs", path))
  const pages = FILES.filter((file) => /^docs\/.*\.md$/.test(file) && file !== index)
  expect(pages.filter((page) => !listed.includes(page))).toEqual([])
})

test("every page that the code names exists", () => {
  const broken = FILES.filter((file) => !file.endsWith(".md")).flatMap((file) =>
    (read(file).match(/\bdocs\/[\w/-]+\.md/g) ?? [])
      .filter((page) => !existsSync(join(ROOT, page)))
      .map((page) => `${file}: ${page}`),
  )
  expect(broken).toEqual([])
})

/** The anchors that GitHub derives from the headings. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.*)/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  )
}
