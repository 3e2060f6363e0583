// The bytes that the caches of data, index and filter blocks have together, and who has how many of them (docs/decisions/0074-cache-budget.md).
//
// What one more slab would be worth to a cache shows in the last one that it had to empty: so many of its blocks were used again, in so much
// time. A cache that is full takes room from the one to which it is worth least. Time is counted in bytes that any of them has loaded.

/** Room changes hands when it is worth so many times as much: else it would go back and forth. */
const MARGIN = 2
/** This share of a slab's blocks is counted as used on top: a scan that is repeated shows its worth only once all of it fits. */
const BENEFIT_OF_DOUBT = 1 / 128

export interface ShareLimits {
  readonly firstBytes: number
  readonly leastBytes: number
  readonly mostBytes: number
}

export interface SharingCache {
  readonly bytes: number
  /** Makes it fit into a capacity that has become smaller. */
  shrink(): void
}

export class CacheShare {
  capacityBytes: number
  readonly limits: ShareLimits
  readonly cache: SharingCache
  #usedPerByte = 0
  #since = 0

  constructor(limits: ShareLimits, cache: SharingCache) {
    this.capacityBytes = limits.firstBytes
    this.limits = limits
    this.cache = cache
  }

  /** Of a slab of `bytes` that was begun at the time `since`, `used` of its `blocks` were used again. */
  emptied(used: number, blocks: number, bytes: number, since: number): void {
    this.#usedPerByte = (used + blocks * BENEFIT_OF_DOUBT) / bytes
    this.#since = since
  }
  /** It fades while the cache empties nothing, as when its files are no longer read. */
  worth(now: number): number {
    return this.#usedPerByte / (now - this.#since + 1)
  }
}

export class CacheBudget {
  /** The time. */
  loadedBytes = 0
  readonly #shares: CacheShare[] = []

  add(share: CacheShare): CacheShare {
    this.#shares.push(share)
    return share
  }

  /** Raises the capacity of a full cache by `bytes`, if another can better do without them. */
  claim(share: CacheShare, bytes: number): void {
    if (share.capacityBytes + bytes > share.limits.mostBytes) return
    let giver: CacheShare | null = null
    let lowest = share.worth(this.loadedBytes) / MARGIN
    for (const other of this.#shares) {
      const worth = other.cache.bytes + bytes <= other.capacityBytes ? 0 : other.worth(this.loadedBytes)
      if (other === share || worth >= lowest || other.capacityBytes - bytes < other.limits.leastBytes) continue
      giver = other
      lowest = worth
    }
    if (giver === null) return
    share.capacityBytes += bytes
    giver.capacityBytes -= bytes
    giver.cache.shrink()
  }
}
