// Translates a table's `compaction` option into the settings of the one compaction engine. The values were validated
// when the table was created (cql/schema/compaction.ts).
//
//   size-tiered   tiers of min_threshold, above a level 0 that ends at min_sstable_size
//   leveled       levels of fanout_size, above a tiered level 0 that ends at sstable_size_in_mb
//   time window   like size-tiered, within each window
//   unified       scaling_parameters
import { DEFAULT_SIZES } from "../../data/internal-sizes.ts"
import { assert } from "../../runtime/pure.ts"

const MIB = 1 << 20
const PACKAGE = "org.apache.cassandra.db.compaction."
/** A step reads this many times the target size, which is enough for a tier of four files of 1.4 times that size. */
export const FILES_PER_STEP = 6

export interface LevelOptions {
  /** The ratio of the level's highest density to its lowest. */
  readonly fanout: number
  /** The number of overlapping SSTables that triggers a compaction. */
  readonly threshold: number
}

export interface ShardOptions {
  readonly baseShards: number
  readonly targetBytes: number
  /** Data is divided into shards only if they get this size on average. */
  readonly minBytes: number
  /** A file below this size is small (unified.ts). */
  readonly smallBytes: number
  /** How much of the data's growth goes into larger files instead of more shards, from 0 to 1. */
  readonly growth: number
}

interface Layout {
  /** The last element also applies to all higher levels. */
  readonly levels: readonly LevelOptions[]
  /** The density at which level 0 ends. */
  readonly firstLevelBytes: number
  readonly shards: ShardOptions
  /** The most SSTables in one automatic compaction. */
  readonly maxInputs: number
  /** Names the merge of a level for operators. */
  readonly reasonOf: (level: number) => string
}

export interface CompactionOptions extends Layout {
  /** The class name, without its package. */
  readonly strategy: string
  /** If false, only compactions that an operator requests are run. */
  readonly enabled: boolean
  /** The most that one compaction reads, unless two files are larger. */
  readonly stepBytes: number
  /** Which SSTables are merged with those that overlap at one token: none, their neighbours, or all connected ones. */
  readonly overlapInclusion: "NONE" | "SINGLE" | "TRANSITIVE"
  /** The window size, in the unit of the table's write timestamps. */
  readonly windowTimestamps: bigint | null
  /** The same in seconds, or 0. */
  readonly windowSeconds: number
  /** An SSTable whose fraction of droppable tombstones exceeds this is compacted to purge them. */
  readonly tombstoneThreshold: number
  /** The minimum age of an SSTable for such a compaction. */
  readonly tombstoneIntervalSeconds: number
  /** Run that compaction even if other SSTables may hold the same partitions. */
  readonly uncheckedTombstoneCompaction: boolean
  readonly expiredCheckSeconds: number
  /** Drop a fully expired SSTable even if others hold older data for its partitions. That data then reappears. */
  readonly unsafeExpiration: boolean
}

/** The store's sizes, from which the defaults follow. */
export interface StoreScale {
  readonly sstableTargetBytes: number
  readonly memtableSpaceBytes: number
}

type Texts = Readonly<Record<string, string>>

/** REQUIRES: the option has passed the validation of CREATE TABLE. */
export function parseCompactionOptions(texts: Texts, scale: StoreScale): CompactionOptions {
  const strategy = (texts["class"] ?? "SizeTieredCompactionStrategy").replace(PACKAGE, "")
  const layout = LAYOUTS[strategy]?.(texts, scale)
  assert(layout !== undefined, `a compaction strategy, not ${strategy}`)
  const windowSeconds = strategy === "TimeWindowCompactionStrategy" ? windowSecondsOf(texts) : 0
  const perSecond = BigInt(PER_SECOND[texts["timestamp_resolution"] ?? "MICROSECONDS"] as string)
  const method = texts["overlap_inclusion_method"]?.toUpperCase()
  return {
    ...layout,
    strategy,
    enabled: flag(texts, "enabled", true),
    stepBytes: FILES_PER_STEP * Math.max(layout.shards.targetBytes, scale.sstableTargetBytes),
    overlapInclusion: method === "NONE" || method === "SINGLE" ? method : "TRANSITIVE",
    windowTimestamps: windowSeconds === 0 ? null : BigInt(windowSeconds) * perSecond,
    windowSeconds,
    tombstoneThreshold: number(texts, "tombstone_threshold", 0.2),
    tombstoneIntervalSeconds: number(texts, "tombstone_compaction_interval", 86_400),
    uncheckedTombstoneCompaction: flag(texts, "unchecked_tombstone_compaction", false),
    expiredCheckSeconds: number(texts, "expired_sstable_check_frequency_seconds", 600),
    unsafeExpiration: flag(texts, "unsafe_aggressive_sstable_expiration", false),
  }
}

const LAYOUTS: Readonly<Record<string, (texts: Texts, scale: StoreScale) => Layout>> = {
  SizeTieredCompactionStrategy: tiered,
  TimeWindowCompactionStrategy: tiered,
  LeveledCompactionStrategy: leveled,
  UnifiedCompactionStrategy: unified,
}

function tiered(texts: Texts, scale: StoreScale, targetBytes: number = scale.sstableTargetBytes): Layout {
  const threshold = number(texts, "min_threshold", 4)
  const firstLevelBytes = number(texts, "min_sstable_size", scaled(50 * MIB, scale))
  const smallBytes = Math.min(firstLevelBytes, targetBytes / 4)
  return {
    levels: [{ fanout: threshold, threshold }],
    firstLevelBytes,
    shards: { baseShards: 1, targetBytes, minBytes: targetBytes * Math.SQRT1_2, smallBytes, growth: 0 },
    maxInputs: number(texts, "max_threshold", 32),
    reasonOf: () => "size tier",
  }
}

function leveled(texts: Texts, scale: StoreScale): Layout {
  const targetBytes = number(texts, "sstable_size_in_mb", scaled(160, scale)) * MIB
  const first = tiered(texts, scale, targetBytes)
  return {
    ...first,
    levels: [...first.levels, { fanout: Math.max(2, number(texts, "fanout_size", 10)), threshold: 2 }],
    firstLevelBytes: targetBytes,
    reasonOf: (level) => (level === 0 ? "level 0" : `level ${level - 1} to ${level}`),
  }
}

function unified(texts: Texts, scale: StoreScale): Layout {
  const levels = (texts["scaling_parameters"] ?? "T4").split(",").map((text) => levelOf(text.trim()))
  const targetBytes = size(texts, "target_sstable_size", scale.sstableTargetBytes)
  const isAuto = texts["min_sstable_size"]?.toLowerCase() === "auto"
  const minBytes = isAuto ? 0 : Math.min(size(texts, "min_sstable_size", scaled(100 * MIB, scale)), 0.7 * targetBytes)
  const maxInputs = number(texts, "max_sstables_to_compact", 0)
  const firstLevelBytes =
    size(texts, "flush_size_override", scale.memtableSpaceBytes) * (levels[0] as LevelOptions).fanout
  return {
    levels,
    firstLevelBytes,
    shards: {
      baseShards: number(texts, "base_shard_count", 4),
      targetBytes,
      minBytes,
      smallBytes: Math.min(firstLevelBytes, minBytes / 2),
      // With Cassandra's default of 0.333, a terabyte would have files of 8 GiB.
      growth: number(texts, "sstable_growth", 0),
    },
    maxInputs: maxInputs > 0 ? Math.max(2, maxInputs) : Infinity,
    reasonOf: (level) => `unified level ${level}`,
  }
}

/** Parses a scaling parameter. As a number, T4 is 2, L10 is -8, and N is 0. */
function levelOf(text: string): LevelOptions {
  const value = text === "N" ? 0 : Number(text.replace(/^[LT]/, ""))
  const fanout = /^[LT]/.test(text) ? value : 2 + Math.abs(value)
  return { fanout, threshold: text.startsWith("L") || value < 0 ? 2 : fanout }
}

/** Default sizes shrink with the target size, so that a simulation with little data has the layout of a large node. */
function scaled(value: number, { sstableTargetBytes }: StoreScale): number {
  return (value * sstableTargetBytes) / DEFAULT_SIZES.sstableTargetBytes
}

const UNIT_SECONDS: Texts = { MINUTES: "60", HOURS: "3600", DAYS: "86400" }
const PER_SECOND: Texts = { SECONDS: "1", MILLISECONDS: "1000", MICROSECONDS: "1000000", NANOSECONDS: "1000000000" }

function windowSecondsOf(texts: Texts): number {
  return number(texts, "compaction_window_size", 1) * Number(UNIT_SECONDS[texts["compaction_window_unit"] ?? "DAYS"])
}

const UNITS = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]

function size(texts: Texts, name: string, otherwise: number): number {
  const text = texts[name]
  if (text === undefined) return otherwise
  const [, value, prefix] = /^(\d+(?:\.\d+)?)\s*([KMGTPE]i)?B$/.exec(text) ?? []
  assert(value !== undefined, `a size in bytes, not ${text}`)
  return Number(value) * 1024 ** UNITS.indexOf(prefix ?? "")
}

function number(texts: Texts, name: string, otherwise: number): number {
  return texts[name] === undefined ? otherwise : Number(texts[name])
}

function flag(texts: Texts, name: string, otherwise: boolean): boolean {
  return texts[name] === undefined ? otherwise : texts[name].toLowerCase() === "true"
}
