// Runs examples/time-series, and compares its output and its code with what the guide shows.
import { execFile } from "node:child_process"
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"
import { expect, test } from "vitest"

const ROOT = join(import.meta.dirname, "../..")
const EXAMPLE = join(ROOT, "examples/time-series")
const GUIDE = readFileSync(join(ROOT, "docs/guides/time-series.md"), "utf8")

/** Resolves the package's name to its source, so that the test needs no build. */
const FROM_SOURCE = `
  import { registerHooks } from "node:module"
  const source = ${JSON.stringify(import.meta.resolve("../../simulation/embedded/start-cluster.ts"))}
  registerHooks({ resolve: (name, context, next) => next(name === "belvedere" ? source : name, context) })`

test("the example prints the results in the guide", async ({ signal }) => {
  const args = ["--import", `data:text/javascript,${encodeURIComponent(FROM_SOURCE)}`, "main.mts"]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: EXAMPLE, signal })
  expect(stdout).toBe(blocksOf("text").join(""))
})

test("the guide quotes the example's code", () => {
  const files = globSync("*", { cwd: EXAMPLE }).map((file) => readFileSync(join(EXAMPLE, file), "utf8"))
  const quotes = [...blocksOf("sql"), ...blocksOf("ts")]
  expect(quotes).not.toEqual([])
  expect(quotes.filter((quote) => !files.some((file) => file.includes(quote)))).toEqual([])
})

function blocksOf(language: string): string[] {
  return [...GUIDE.matchAll(/^```(\w+)\n([^]*?)^```$/gm)].flatMap(([, name, lines]) =>
    name === language ? lines! : [],
  )
}
