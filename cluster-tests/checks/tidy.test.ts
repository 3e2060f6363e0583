// Checks on the repository that the linter cannot make. imports.test.ts has those on the direction of imports.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

const sources = FILES.filter((file) => file.endsWith(".ts"))

test("no default exports, no barrels, no unfinished marks", () => {
  const wrong: string[] = []
  for (const file of sources) {
    if (file === "cluster-tests/checks/tidy.test.ts") continue
    const text = readFileSync(join(ROOT, file), "utf8")
    if (/^export default/m.test(text) && !/(^|\/)vitest\.[\w.-]*config\.ts$/.test(file))
      wrong.push(`${file}: default export`)
    if (/^export \*/m.test(text)) wrong.push(`${file}: barrel`)
    if (/\b(TODO|FIXME|XXX)\b/.test(text)) wrong.push(`${file}: unfinished mark`)
    if (/\b(test|it|describe)\b[\w.]*\.(only|skip|todo)\b/.test(text) && file.endsWith(".test.ts"))
      wrong.push(`${file}: focused or skipped test`)
  }
  expect(wrong).toEqual([])
})

test("files end with one newline and have no trailing blanks or tabs", () => {
  const wrong: string[] = []
  for (const file of FILES.filter(
    (name) => /\.(ts|mjs|json|md|yaml|yml)$/.test(name) && !name.includes("testdata/") && name !== "package-lock.json",
  )) {
    const text = readFileSync(join(ROOT, file), "utf8")
    if (!text.endsWith("\n") || text.endsWith("\n\n")) wrong.push(`${file}: end`)
    if (/[ \t]+$/m.test(text)) wrong.push(`${file}: trailing blanks`)
    if (text.includes("\t")) wrong.push(`${file}: tab`)
  }
  expect(wrong).toEqual([])
})

test("the lock file names the optional packages of every platform, without which npm ci refuses it", () => {
  const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
    packages: Record<string, { optionalDependencies?: Record<string, string> }>
  }
  const isNamed = (from: string, name: string): boolean => {
    if (packages[join(from, "node_modules", name)] !== undefined) return true
    return from !== "" && isNamed(from.slice(0, Math.max(0, from.lastIndexOf("node_modules/") - 1)), name)
  }
  const missing = Object.entries(packages).flatMap(([from, { optionalDependencies }]) =>
    Object.keys(optionalDependencies ?? {})
      .filter((name) => !isNamed(from, name))
      .map((name) => `${name} of ${from}`),
  )
  expect(missing).toEqual([])
})

test("every package of the lock file has its integrity", () => {
  const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
    packages: Record<string, { integrity?: string }>
  }
  expect(Object.keys(packages).filter((path) => packages[path]?.integrity === undefined)).toEqual([""])
})

test("package.json says of every install script whether it runs: two would compile C++ that nobody needs", () => {
  const read = (name: string): unknown => JSON.parse(readFileSync(join(ROOT, name), "utf8"))
  const { packages } = read("package-lock.json") as { packages: Record<string, { hasInstallScript?: true }> }
  const { allowScripts = {} } = read("package.json") as { allowScripts?: object }
  const names = Object.keys(packages)
    .filter((path) => path !== "" && packages[path]?.hasInstallScript)
    .map((path) => path.replace(/.*node_modules\//, ""))
  expect(Object.keys(allowScripts)).toEqual(names)
})
