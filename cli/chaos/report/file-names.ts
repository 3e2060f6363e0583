// Chooses the names of the files that `chaos` writes. Only its own earlier report is replaced: the directory may also
// hold a test runner's report.html, or a schedule that the user has edited. A name that is taken gets a number.
import { existsSync, mkdirSync, readFileSync } from "node:fs"
import { join } from "node:path"

/** How each format of the report is recognized. */
const REPORT_PATTERNS = {
  ".txt": /^\n?Timeline of seed \d/,
  ".json": /^\{\s+"version": \d+,\s+"command": \[[^]*"shrunk": /,
  ".html": /^<title>belvedere chaos: /m,
  ".xml": /^<testsuites name="belvedere chaos">/m,
}

/** Returns a path that does not exist with any of the extensions. */
export function unusedStem(directory: string, name: string, extensions: readonly string[]): string {
  return firstStem(directory, name, (stem) => !extensions.some((extension) => existsSync(stem + extension)))
}

/** Returns the path of the report's files, without an extension. */
export function reportStem(directory: string): string {
  return firstStem(directory, "report", (stem) =>
    Object.entries(REPORT_PATTERNS).every(([extension, pattern]) => isReplaceable(stem + extension, pattern)),
  )
}

/** Creates the directory again, because a command such as `mvn clean test` may have deleted it. */
function firstStem(directory: string, name: string, isFree: (stem: string) => boolean): string {
  mkdirSync(directory, { recursive: true })
  let stem = join(directory, name)
  for (let number = 2; !isFree(stem); number++) stem = join(directory, `${name}-${number}`)
  return stem
}

function isReplaceable(path: string, pattern: RegExp): boolean {
  try {
    const text = readFileSync(path, "utf8")
    return text === "" || pattern.test(text)
  } catch {
    return !existsSync(path)
  }
}
