// The output of an import. Results go to standard output; notes, errors and progress go to standard error.

export interface Report {
  result(line: string): void
  note(line: string): void
  error(line: string): void
  /** `fraction` is the part of the work that is done, if it is known. */
  progress(activity: string, fraction: number | null): void
}

export function rowsText(count: number): string {
  return `${count.toLocaleString("en-US")} ${count === 1 ? "row" : "rows"}`
}

export function partitionsText(count: number): string {
  return `${count.toLocaleString("en-US")} ${count === 1 ? "partition" : "partitions"}`
}

/** In a terminal, progress is one line that is rewritten. Elsewhere, it is a new line every ten seconds. */
export function consoleReport(): Report {
  const { stdout, stderr } = process
  const intervalMs = stderr.isTTY ? 200 : 10_000
  const clearLine = stderr.isTTY ? "\r\x1b[K" : ""
  let shownMs = performance.now()
  const print = (stream: NodeJS.WriteStream, line: string): void => {
    if (stderr.isTTY) stderr.write(clearLine)
    stream.write(`${line}\n`)
  }
  return {
    result: (line) => print(stdout, line),
    note: (line) => print(stderr, `note: ${line}`),
    error: (line) => print(stderr, `error: ${line}`),
    progress(activity, fraction) {
      if (performance.now() - shownMs < intervalMs) return
      shownMs = performance.now()
      const line = fraction === null ? activity : `${activity}, ${Math.floor(100 * fraction)} %`
      stderr.write(stderr.isTTY ? clearLine + line.slice(0, (stderr.columns || 80) - 1) : `${line}\n`)
    },
  }
}
