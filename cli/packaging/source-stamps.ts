// Whether the sources of a bundle are still what they were.
const { statSync } = process.getBuiltinModule("node:fs")

export type SourceStamp = readonly [path: string, size: number, changedAtMs: number]

/** Throws when there is no such file. */
export function stampOf(path: string): SourceStamp {
  const { size, ctimeMs } = statSync(path)
  return [path, size, ctimeMs]
}

export function isUnchanged([path, size, changedAtMs]: SourceStamp): boolean {
  const now = statSync(path, { throwIfNoEntry: false })
  return now?.size === size && now.ctimeMs === changedAtMs
}
