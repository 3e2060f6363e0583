// The caches behind ReadOmissions (data/read-command.ts), which all reads of a store share.
import { DEFAULT_SIZES } from "../../data/internal-sizes.ts"
import { ColumnRuns } from "../merge/column-runs.ts"
import { HiddenRangeSpace } from "../merge/hidden-ranges.ts"
import { RowNarrowing } from "../merge/row-narrowing.ts"
import { HiddenWalk } from "./hidden-walk.ts"

export class ReadCaches {
  readonly #hiddenRanges = new HiddenRangeSpace()
  readonly #columnRuns = new ColumnRuns()
  readonly #hiddenRunEntries: number

  constructor(hiddenRunEntries = DEFAULT_SIZES.hiddenRunEntries) {
    this.#hiddenRunEntries = hiddenRunEntries
  }

  newWalk(): HiddenWalk {
    return new HiddenWalk(this.#hiddenRanges, this.#hiddenRunEntries)
  }
  newNarrowing(): RowNarrowing {
    return new RowNarrowing(this.#columnRuns)
  }
}
