// Arranges files in runs: lists in token order whose files share no token.

/** Returns as few runs as possible, which is the largest number of files that overlap at one token. */
export function runsOf<Token, File extends { readonly firstToken: Token; readonly lastToken: Token }>(
  byFirstToken: readonly File[],
  compare: (a: Token, b: Token) => number,
): File[][] {
  const byLastToken = byFirstToken.toSorted((a, b) => compare(a.lastToken, b.lastToken))
  const runs = new Map<File, File[]>()
  let continued = 0
  for (const file of byFirstToken) {
    // A file can continue a run only if it can continue the one that ends first.
    const earliest = byLastToken[continued] as File
    const run = compare(earliest.lastToken, file.firstToken) < 0 ? (runs.get(earliest) as File[]) : []
    if (run.push(file) > 1) continued++
    runs.set(file, run)
  }
  return [...new Set(runs.values())]
}
