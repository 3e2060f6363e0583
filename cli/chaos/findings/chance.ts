// A permutation test: could failures that strike requests at random have picked ones with such high scores?
//
// Requests are compared only within blocks of neighbours, because a workload and its faults both change over time. The
// result is a Chernoff bound, from the exact moment-generating function of drawing without replacement in each block.

export interface Sample {
  readonly hasFailed: boolean
  /** From 0 to 32. */
  readonly score: number
}

const BLOCK_SIZE = 64
/** Every exponent gives a valid bound. */
const EXPONENTS = [0.05, 0.1, 0.2, 0.35, 0.6, 1, 1.5, 2.5, 4, 8]

/** Returns an upper bound on the probability that the failed samples score as high as they do by chance. */
export function chanceOfScores(samples: readonly Sample[]): number {
  const count = Math.ceil(samples.length / BLOCK_SIZE)
  const startOf = (block: number): number => Math.floor((block * samples.length) / count)
  const blocks = Array.from({ length: count }, (_, block) => samples.slice(startOf(block), startOf(block + 1)))
  const bounds = EXPONENTS.map((exponent) => blocks.reduce((sum, block) => sum + logMoment(block, exponent), 0))
  return Math.exp(bounds.reduce((best, bound) => (bound < best ? bound : best), 0))
}

/** Returns log E[exp(exponent * (S - s))], where s is the failed samples' total, and S that of as many random ones. */
function logMoment(block: readonly Sample[], exponent: number): number {
  const failed = block.filter(({ hasFailed }) => hasFailed)
  if (failed.length === 0) return 0
  const mean = failed.reduce((sum, { score }) => sum + score, 0) / failed.length
  // Element k is the mean product of the weights, over all subsets of k of the samples so far.
  const means = new Float64Array(failed.length + 1).fill(1, 0, 1)
  for (const [index, { score }] of block.entries()) {
    const weight = Math.exp(exponent * (score - mean))
    for (let k = Math.min(index + 1, failed.length); k > 0; k--) {
      const included = k / (index + 1)
      means[k] = (1 - included) * (means[k] as number) + included * weight * (means[k - 1] as number)
    }
  }
  // An underflow must not pass for certainty.
  return Math.log((means.at(-1) as number) || Infinity)
}
