// Divides one memory budget adaptively among the data, index and filter block caches.
//
// Random reads of a large table overflow the index and filter caches, while the larger data cache rarely hits. Larger
// fixed caches would cost memory on every node, and a single cache would let one scan evict the index. The data cache
// therefore gives up as much as seven eighths of its initial size, and the other two never shrink below theirs.
//
// The value of one more slab to a cache is estimated from the slab that it evicted last: the number of its blocks that
// were reused, per byte and unit of time. A full cache takes capacity from the cache that values it least. Time is
// logical, and is measured in bytes loaded by all caches together.
//
// Drawbacks: data that just fits can lose memory to an index that does not. A repeated scan that no longer fits shows
// no reuse, so it regains memory slowly or not at all.

/** Capacity moves only to a cache that values it this many times more. This hysteresis prevents oscillation. */
const MARGIN = 2
/**
 * This fraction of a slab's blocks is added to its count of reused blocks, because a repeated scan gets no hits until
 * all of it fits.
 */
const BENEFIT_OF_DOUBT = 1 / 128

export interface QuotaLimits {
  readonly initialBytes: number
  readonly minBytes: number
  readonly maxBytes: number
}

export interface BudgetedCache {
  readonly bytes: number
  /** Evicts blocks until the cache fits its reduced capacity. */
  shrink(): void
}

/** One cache's part of the budget, and the measurements from which the value of its memory is estimated. */
export class CacheQuota {
  capacityBytes: number
  readonly limits: QuotaLimits
  readonly cache: BudgetedCache
  #usedPerByte = 0
  #since = 0

  constructor(limits: QuotaLimits, cache: BudgetedCache) {
    this.capacityBytes = limits.initialBytes
    this.limits = limits
    this.cache = cache
  }

  /** Records the eviction of a slab of `bytes` that was started at time `since`. `used` of its `blocks` were reused. */
  recordEviction(used: number, blocks: number, bytes: number, since: number): void {
    this.#usedPerByte = (used + blocks * BENEFIT_OF_DOUBT) / bytes
    this.#since = since
  }
  /**
   * The estimated value of more memory. It decays while the cache evicts nothing, for example when its files are no
   * longer read.
   */
  worth(now: number): number {
    return this.#usedPerByte / (now - this.#since + 1)
  }
}

export class CacheBudget {
  /** The logical clock: the total size of the slabs that all caches have started. */
  loadedBytes = 0
  readonly #quotas: CacheQuota[] = []

  add(quota: CacheQuota): CacheQuota {
    this.#quotas.push(quota)
    return quota
  }

  /** Moves `bytes` of capacity to a full cache, if another cache is not using them or values them much less. */
  claim(quota: CacheQuota, bytes: number): void {
    if (quota.capacityBytes + bytes > quota.limits.maxBytes) return
    let giver: CacheQuota | null = null
    let lowest = quota.worth(this.loadedBytes) / MARGIN
    for (const other of this.#quotas) {
      const worth = other.cache.bytes + bytes <= other.capacityBytes ? 0 : other.worth(this.loadedBytes)
      if (other === quota || worth >= lowest || other.capacityBytes - bytes < other.limits.minBytes) continue
      giver = other
      lowest = worth
    }
    if (giver === null) return
    quota.capacityBytes += bytes
    giver.capacityBytes -= bytes
    giver.cache.shrink()
  }
}
