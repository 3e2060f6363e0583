// Carries the marks and timers of stages, and the cached aggregates, across a clean restart, so that neither needs a scan.
// The state file `view-checkpoint` (node/support/state-file.ts) is written once the store has closed, and removed by the
// next start. Its content is JSON:
//
//   version      1
//   writer       the host id and the release; no other uses the file
//   savedAtMs    by the node's clock
//   stages       a list of { table, stamp, state: SavedStage }, by result table
//   aggregates   a list of { table, stamp, state: SavedAggregates }, by view
//
// INVARIANT: a state is used only if its stamp still matches. A stamp is a hash of the definitions of the tables that the
// state describes, and of their files and commit log records (`LocalStore.contentStamp`). It therefore does not matter
// what has happened to the directory in between.
//
// Drawbacks: a crash leaves no checkpoint. A flush or compaction during the start voids the states of its table.
import type { LocalStore } from "../../data/store/local-store.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { md5 } from "../../runtime/pure.ts"
import type { StateFile } from "../../runtime/state-file.ts"
import type { AggregateCache } from "./aggregates/aggregate-cache.ts"
import type { SavedAggregates } from "./aggregates/saved-aggregates.ts"
import { type StageDeps, msOf } from "./stages/stage-deps.ts"
import { inputDepths, sourceOf } from "./stages/stage-inputs.ts"
import type { SavedStage, Stages } from "./stages/stages.ts"

const VERSION = 1
/** The room for the stages, and again for the aggregates. What does not fit is left to a scan. */
const MAX_BYTES = 16 << 20

interface Stamped<T> {
  readonly table: TableId
  readonly stamp: string
  readonly state: T
}

interface Content {
  readonly version: number
  readonly writer: string
  readonly savedAtMs: number
  readonly stages: readonly Stamped<SavedStage>[]
  readonly aggregates: readonly Stamped<SavedAggregates>[]
}

export interface RestartDeps extends Pick<StageDeps, "metadata" | "clock" | "log"> {
  readonly store: Pick<LocalStore, "contentStamp">
  readonly writer: string
  readonly file: StateFile & { remove(): void }
  readonly stages: Stages
  readonly cache: AggregateCache
}

export class RestartCheckpoint {
  readonly #deps: RestartDeps

  constructor(deps: RestartDeps) {
    this.#deps = deps
  }

  /** Fills the cache of aggregates, and returns the states of the stages, which hold only until the next write. */
  restore(): ReadonlyMap<TableId, SavedStage> {
    const { metadata, clock, writer, cache } = this.#deps
    try {
      const content = this.#take()
      if (content?.version !== VERSION || content.writer !== writer || content.savedAtMs > msOf(clock.nowMicros()))
        return new Map()
      for (const [id, state] of this.#matching(content.aggregates))
        cache.restore(metadata.current().schema.tableById(id) as TableSchema, state)
      return this.#matching(content.stages)
    } catch (error) {
      this.#failed(error)
      return new Map()
    }
  }

  /** REQUIRES: the stages have stopped. */
  async save(): Promise<void> {
    const { clock, writer, file, stages, cache } = this.#deps
    try {
      const content: Content = {
        version: VERSION,
        writer,
        savedAtMs: msOf(clock.nowMicros()),
        stages: this.#stamped(stages.saved(budget())),
        aggregates: this.#stamped(cache.saved(budget())),
      }
      if (content.stages.length > 0) await stages.saveClaims()
      if (content.stages.length + content.aggregates.length > 0) await file.write(content)
    } catch (error) {
      this.#failed(error)
    }
  }

  /** The file has keys and values, which must not outlast a DROP or TRUNCATE. */
  #take(): Content | null {
    const content = this.#deps.file.read() as Content | null
    this.#deps.file.remove()
    return content
  }

  #stamped<T>(states: ReadonlyMap<TableId, T>): Stamped<T>[] {
    return [...states].flatMap(([table, state]) => {
      const stamp = this.#stampOf(table)
      return stamp === null ? [] : { table, stamp, state }
    })
  }

  #matching<T>(all: readonly Stamped<T>[]): Map<TableId, T> {
    const valid = all.filter(({ table, stamp }) => stamp === this.#stampOf(table))
    return new Map(valid.map(({ table, state }) => [table, state]))
  }

  /** The stamp of a result table also covers its inputs. */
  #stampOf(id: TableId): string | null {
    const { metadata, store } = this.#deps
    const { schema } = metadata.current()
    const table = schema.tableById(id)
    if (table === null) return null
    const source = sourceOf(schema, table)
    const ids = source === null ? [id] : [id, ...inputDepths(schema, source).keys()]
    const contents = ids.map((each) => store.contentStamp(each))
    if (contents.includes(null)) return null
    return md5(JSON.stringify([contents, ids.map((each) => schema.tableById(each)?.descriptor)])).toString("hex")
  }

  #failed(error: unknown): void {
    if (kindOfError(error) === "sharedState") throw error
    this.#deps.log(`The checkpoint of views is not available, so they are scanned after the start: ${String(error)}`)
  }
}

/** Returns a filter that accepts each value for which there is still room. */
function budget(): (value: unknown) => boolean {
  let leftBytes = MAX_BYTES
  return (value) => {
    const bytes = JSON.stringify(value).length
    if (bytes > leftBytes) return false
    leftBytes -= bytes
    return true
  }
}
