/**
 * Chooses the size of a random test. Tests run a fixed sample. ALL_SEEDS=1, which
 * `npm run test:long` sets, selects the full run.
 */
export function sampled<T>(sample: T, full: T): T {
  return process.env["ALL_SEEDS"] === "1" ? full : sample
}

/**
 * Samples a list: every `step`th item, beginning at `first`, or all of them in a full run. What an omitted item tests must
 * be covered in another way, such as the same case on another cluster.
 */
export function everyNth<T>(items: readonly T[], step: number, first = 0): readonly T[] {
  return sampled<readonly T[]>(
    items.filter((_, at) => at % step === first % step),
    items,
  )
}
