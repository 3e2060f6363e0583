/**
 * Chooses the size of a random test. Tests run a fixed sample. ALL_SEEDS=1, which
 * `npm run test:long` sets, selects the full run.
 */
export function sampled<T>(sample: T, full: T): T {
  return process.env["ALL_SEEDS"] === "1" ? full : sample
}
