// How long the buckets of a filled table (fills.ts) keep all their inputs, where the default TTLs do not tell.

/** The buckets that start from `fromMs` to just before `toMs` lose no input below this age. Serialized as JSON. */
export interface Lifetime {
  readonly fromMs: number
  readonly toMs: number
  readonly ageSeconds: number
}

/** The expiries that replicas have found in a view's sources. Serialized as JSON; property names are part of the format. */
export interface Expiries {
  /** The buckets with a reading that expires earlier than the default TTLs imply. */
  readonly readings: readonly Lifetime[]
  /** The buckets in which a row of a joined table expires, with the age 0. That row may belong to any earlier bucket too. */
  readonly joined: readonly Lifetime[]
}

export const NO_EXPIRIES: Expiries = { readings: [], joined: [] }

/** Beyond this many, neighbours are joined, which shortens lifetimes and never extends one. */
const MAX_LIFETIMES = 100

export function mergedExpiries(a: Expiries, b: Expiries): Expiries {
  return { readings: merged([...a.readings, ...b.readings]), joined: merged([...a.joined, ...b.joined]) }
}

/** Leaves out the lifetimes that end by `fromMs`. */
export function expiriesFrom({ readings, joined }: Expiries, fromMs: number): Expiries {
  const isLater = ({ toMs }: Lifetime): boolean => toMs > fromMs
  return { readings: readings.filter(isLater), joined: joined.filter(isLater) }
}

export function hasExpiries({ readings, joined }: Expiries): boolean {
  return readings.length + joined.length > 0
}

/** Returns sorted, disjoint lifetimes that give no bucket a greater age than any of these does. */
function merged(lifetimes: readonly Lifetime[]): Lifetime[] {
  const bounds = [...new Set(lifetimes.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b)
  const all: Lifetime[] = []
  for (const [at, toMs] of bounds.slice(1).entries()) {
    const [fromMs, last] = [bounds[at] as number, all.at(-1)]
    const ageSeconds = lifetimes.reduce(
      (least, each) => (each.fromMs <= fromMs && toMs <= each.toMs ? Math.min(least, each.ageSeconds) : least),
      Infinity,
    )
    if (last?.toMs === fromMs && last.ageSeconds === ageSeconds) all[all.length - 1] = { ...last, toMs }
    else if (ageSeconds < Infinity) all.push({ fromMs, toMs, ageSeconds })
  }
  if (all.length <= MAX_LIFETIMES) return all
  while (all.length > MAX_LIFETIMES) {
    // Joining the shortest pair keeps one short lifetime from spreading over all buckets.
    const lengths = all.slice(1).map(({ toMs }, at) => toMs - (all[at] as Lifetime).fromMs)
    const at = lengths.indexOf(lengths.reduce((a, b) => Math.min(a, b)))
    const [a, b] = all.slice(at, at + 2) as [Lifetime, Lifetime]
    all.splice(at, 2, { fromMs: a.fromMs, toMs: b.toMs, ageSeconds: Math.min(a.ageSeconds, b.ageSeconds) })
  }
  // Neighbours may now have the same age.
  return merged(all)
}
