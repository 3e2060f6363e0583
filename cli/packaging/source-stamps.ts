// Detects whether a bundle's source files have changed, by their size and change time.
const { statSync } = process.getBuiltinModule("node:fs")

export type SourceStamp = readonly [path: string, size: number, changedAtMs: number]

/** Returns the file's current stamp. Throws if the file does not exist. */
export function stampOf(path: string): SourceStamp {
  const { size, ctimeMs } = statSync(path)
  return [path, size, ctimeMs]
}

export function isUnchanged([path, size, changedAtMs]: SourceStamp): boolean {
  const now = statSync(path, { throwIfNoEntry: false })
  return now?.size === size && now.ctimeMs === changedAtMs
}
