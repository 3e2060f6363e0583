// A planted bug is a deliberate defect that checks whether the tests catch it. Production code has no switch for it,
// because that would add branches to hot paths and ship a way to lose data. Instead, with PLANTED_BUG=name, plant.ts
// replaces a piece of source text as its file is loaded. If you change such a text, update the bug.

export interface Edit {
  /** The path relative to the repository root. */
  readonly file: string
  /** The correct source text, which `wrong` replaces. It must occur exactly once in the file. */
  readonly right: string
  readonly wrong: string
}

export interface PlantedBug extends Edit {
  readonly name: string
  /** What goes wrong once the bug is planted, as a sentence. */
  readonly description: string
  /** The test that catches the bug in CI: a file, and a pattern for the names of its tests. */
  readonly test: readonly [file: string, pattern?: string]
  /** Further edits, for a bug that the code guards against in several places. */
  readonly more?: readonly Edit[]
}

export function filesOf({ file, more = [] }: PlantedBug): string[] {
  return [...new Set([file, ...more.map((edit) => edit.file)])]
}

/** Returns the file's source with the bug planted. Throws if the text to replace does not occur exactly once. */
export function planted(bug: PlantedBug, source: string, file = bug.file): string {
  return [bug, ...(bug.more ?? [])]
    .filter((edit) => edit.file === file)
    .reduce((text, { right, wrong }) => {
      const parts = text.split(right)
      if (parts.length === 2) return parts.join(wrong)
      throw new Error(`${bug.name} cannot be planted: ${file} has this ${parts.length - 1} times: ${right}`)
    }, source)
}
