// A histogram of integers with logarithmic buckets. Recording a value takes a few nanoseconds.
//
// Each value below 16 has its own bucket. Above that, each power of two has 16 buckets, so values are accurate to 6%.
// Counts are kept for the current and the previous window; `tick`, called every few seconds, starts a new window after
// WINDOW_SECONDS. Percentiles and the maximum therefore cover the last five to ten minutes, and the count covers all
// time. The rate is an exponentially weighted average over about the last minute.
const LINEAR = 16
const LINEAR_BITS = 4
const MAX_VALUE = 0x7fffffff
const BUCKETS = LINEAR * (31 - LINEAR_BITS + 1)
const WINDOW_SECONDS = 300
const RATE_SECONDS = 60

export interface Distribution {
  /** The number of values since the process started. */
  readonly count: number
  readonly perSecond: number
  /** The percentiles and the maximum are 0 if there were no recent values. */
  readonly median: number
  readonly percentile99: number
  readonly percentile999: number
  readonly max: number
}

/**
 * Statistics of the last five to ten minutes, all 0 if there were no values. Serialized as JSON; property names are
 * part of the format.
 */
export interface Spread {
  readonly min: number
  readonly mean: number
  readonly p50: number
  readonly p75: number
  readonly p95: number
  readonly p98: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

export const NO_VALUES: Distribution = { count: 0, perSecond: 0, median: 0, percentile99: 0, percentile999: 0, max: 0 }

export class LatencyHistogram {
  #count = 0
  #sum = 0
  #last = 0
  #window = new Int32Array(BUCKETS)
  #windowMax = 0
  #before = new Int32Array(BUCKETS)
  #beforeMax = 0
  #windowSeconds = 0
  #perSecond = 0
  #tickedCount = 0
  #isTicked = false

  /** Records a non-negative value `times` times. Fractions are truncated. */
  record(value: number, times: number): void {
    const whole = value < MAX_VALUE ? value | 0 : MAX_VALUE
    const bucket = bucketOf(whole)
    this.#window[bucket] = (this.#window[bucket] as number) + times
    if (whole > this.#windowMax) this.#windowMax = whole
    this.#count += times
    this.#sum += value * times
    this.#last = value
  }

  /** Counts an event that was not measured. The sampled values stand in for it. */
  skip(): void {
    this.#count++
    this.#sum += this.#last
  }

  get count(): number {
    return this.#count
  }

  /** The sum of all values since the process started. A skipped event counts as the last measured one. */
  get sum(): number {
    return this.#sum
  }

  /** Updates the rate and rotates the windows. `seconds` is the time since the last call. */
  tick(seconds: number): void {
    const rate = (this.#count - this.#tickedCount) / seconds
    this.#tickedCount = this.#count
    this.#perSecond = this.#isTicked
      ? this.#perSecond + (1 - Math.exp(-seconds / RATE_SECONDS)) * (rate - this.#perSecond)
      : rate
    this.#isTicked = true
    this.#windowSeconds += seconds
    if (this.#windowSeconds < WINDOW_SECONDS) return
    const oldest = this.#before
    this.#before = this.#window
    this.#beforeMax = this.#windowMax
    this.#window = oldest.fill(0)
    this.#windowMax = 0
    this.#windowSeconds = 0
  }

  distribution(): Distribution {
    const max = Math.max(this.#windowMax, this.#beforeMax)
    return {
      count: this.#count,
      perSecond: this.#perSecond,
      median: Math.min(this.#percentile(0.5), max),
      percentile99: Math.min(this.#percentile(0.99), max),
      percentile999: Math.min(this.#percentile(0.999), max),
      max,
    }
  }

  /** Adds the recent bucket counts to `counts`, and returns the recent maximum. */
  addTo(counts: Float64Array): number {
    for (let bucket = 0; bucket < BUCKETS; bucket++) counts[bucket] = (counts[bucket] as number) + this.#at(bucket)
    return Math.max(this.#windowMax, this.#beforeMax)
  }

  /** Returns the upper bound of the bucket that contains the percentile. */
  #percentile(fraction: number): number {
    let total = 0
    for (let bucket = 0; bucket < BUCKETS; bucket++) total += this.#at(bucket)
    let left = Math.ceil(total * fraction)
    if (left === 0) return 0
    let bucket = -1
    while (left > 0) left -= this.#at(++bucket)
    return largestOf(bucket)
  }

  #at(bucket: number): number {
    return (this.#window[bucket] as number) + (this.#before[bucket] as number)
  }
}

/** Computes the statistics of several histograms combined. */
export function spreadOf(histograms: readonly LatencyHistogram[]): Spread {
  const counts = new Float64Array(BUCKETS)
  const max = histograms.reduce((highest, histogram) => Math.max(highest, histogram.addTo(counts)), 0)
  const total = counts.reduce((sum, count) => sum + count, 0)
  const at = (fraction: number): number => {
    let left = Math.ceil(total * fraction)
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      left -= counts[bucket] as number
      if (left <= 0) return Math.min(largestOf(bucket), max)
    }
    return max
  }
  if (total === 0) return { min: 0, mean: 0, p50: 0, p75: 0, p95: 0, p98: 0, p99: 0, p999: 0, max: 0 }
  const first = counts.findIndex((count) => count > 0)
  const sum = counts.reduce(
    (values, count, bucket) =>
      count === 0 ? values : values + (count * (smallestOf(bucket) + Math.min(largestOf(bucket), max))) / 2,
    0,
  )
  return {
    min: smallestOf(first),
    mean: sum / total,
    p50: at(0.5),
    p75: at(0.75),
    p95: at(0.95),
    p98: at(0.98),
    p99: at(0.99),
    p999: at(0.999),
    max,
  }
}

function bucketOf(value: number): number {
  if (value < LINEAR) return value
  const shift = 31 - Math.clz32(value) - LINEAR_BITS
  return LINEAR * (shift + 1) + (value >>> shift) - LINEAR
}

function smallestOf(bucket: number): number {
  return bucket === 0 ? 0 : largestOf(bucket - 1) + 1
}

function largestOf(bucket: number): number {
  if (bucket < LINEAR) return bucket
  const shift = Math.floor(bucket / LINEAR) - 1
  return ((bucket % LINEAR) + LINEAR + 1) * 2 ** shift - 1
}
