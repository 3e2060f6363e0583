// A bug that is planted to test the tests. The program knows nothing of it: under PLANTED_BUG=name one piece of source text is
// replaced while its file is loaded, by plant.ts for the command line and by cluster-tests/planted/vitest.config.ts for tests.

export interface Edit {
  /** From the top of the repository. */
  readonly file: string
  /** Stands in the file exactly once. */
  readonly right: string
  readonly wrong: string
}

export interface PlantedBug extends Edit {
  readonly name: string
  /** Where the code guards against the bug in several places. */
  readonly more?: readonly Edit[]
}

export function filesOf({ file, more = [] }: PlantedBug): string[] {
  return [...new Set([file, ...more.map((edit) => edit.file)])]
}

/** The source of the file with the bug in it. Throws when the code has changed so that its place is not clear. */
export function planted(bug: PlantedBug, source: string, file = bug.file): string {
  return [bug, ...(bug.more ?? [])]
    .filter((edit) => edit.file === file)
    .reduce((text, { right, wrong }) => {
      const parts = text.split(right)
      if (parts.length === 2) return parts.join(wrong)
      throw new Error(`${bug.name} cannot be planted: ${file} has this ${parts.length - 1} times: ${right}`)
    }, source)
}

/** The one that PLANTED_BUG names. */
export function chosenBug(bugs: readonly PlantedBug[]): PlantedBug {
  const bug = bugs.find(({ name }) => name === process.env["PLANTED_BUG"])
  if (bug === undefined) throw new Error(`PLANTED_BUG must be one of ${bugs.map(({ name }) => name).join(", ")}`)
  return bug
}
