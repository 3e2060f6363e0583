// A bug that is planted to test the tests. The program knows nothing of it: under PLANTED_BUG=name one piece of source text is
// replaced while its file is loaded, by plant.ts for the command line and by vitest.planted.config.ts for tests.

export interface PlantedBug {
  readonly name: string
  /** From the top of the repository. */
  readonly file: string
  /** Stands in the file exactly once. */
  readonly right: string
  readonly wrong: string
}

/** The source with the bug in it. Throws when the code has changed so that its place is not clear. */
export function planted({ name, file, right, wrong }: PlantedBug, source: string): string {
  const parts = source.split(right)
  if (parts.length !== 2) throw new Error(`${name} cannot be planted: ${file} has this ${parts.length - 1} times: ${right}`)
  return parts.join(wrong)
}

/** The one that PLANTED_BUG names. */
export function chosenBug(bugs: readonly PlantedBug[]): PlantedBug {
  const bug = bugs.find(({ name }) => name === process.env["PLANTED_BUG"])
  if (bug === undefined) throw new Error(`PLANTED_BUG must be one of ${bugs.map(({ name }) => name).join(", ")}`)
  return bug
}
