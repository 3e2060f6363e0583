import { execFileSync } from "node:child_process"
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"

const MODULE = new URL("real/run-script.ts", import.meta.url).href

/**
 * Creates a two-file program with a code cache directory. Each run is a new process, because V8 caches compiled scripts
 * within a process.
 */
function program() {
  const root = mkdtempSync(join(tmpdir(), "belvedere-scripts-"))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const cache = join(root, "cache")
  mkdirSync(cache)
  const writePart = (word: string): void =>
    writeFileSync(join(root, "part.cjs"), `exports.said = () => require("node:path").basename("/${word}")`)
  writePart("first")
  writeFileSync(join(root, "main.cjs"), 'exports.main = () => require("./part.cjs").said()')
  const run = (moment: string): string =>
    execFileSync(
      process.execPath,
      [
        "--input-type=module",
        "-e",
        `
    const scripts = new (await import(${JSON.stringify(MODULE)})).Scripts(${JSON.stringify(cache)})
    console.log(scripts.run(${JSON.stringify(join(root, "main.cjs"))}).main())
    scripts.keep("${moment}")`,
      ],
      { encoding: "utf8" },
    ).trim()
  const cached = (): string => join(cache, readdirSync(cache).find((name) => name.endsWith("part.cjs")) as string)
  return { cache, say: writePart, run, cached }
}

test("the code cache is written once, and rewritten only by a run that gets further", () => {
  const { run, cached } = program()
  const files = ["ended", "ended", "started", "started", "ended"].map((moment) => {
    expect(run(moment)).toBe("first")
    return statSync(cached(), { bigint: true }).mtimeNs
  })
  expect(files.map((file) => files.indexOf(file))).toEqual([0, 0, 2, 2, 2])
})

test("a changed source of the same length does not run stale cached code", () => {
  const { say: writePart, run } = program()
  run("started")
  writePart("other")
  expect(run("started")).toBe("other")
})

test("a damaged, truncated or missing cache does not affect the result", () => {
  const { cache, run, cached } = program()
  run("started")
  const file = readFileSync(cached())
  file.write("wrong", file.indexOf("first") + 1)
  for (const bytes of [file, file.subarray(0, 3)]) {
    writeFileSync(cached(), bytes)
    expect(run("started")).toBe("first")
  }
  rmSync(cache, { recursive: true })
  expect(run("started")).toBe("first")
  writeFileSync(cache, "no directory")
  expect(run("started")).toBe("first")
})
