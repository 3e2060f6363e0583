// Passes on each row of a view as a group of its own. A page thus sorts or skips rows as it does groups, and its path
// for ordinary rows needs no test for either.
import { clusteringEnd, clusteringStart } from "../../../data/rows/row-format.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { BoundValues } from "../../request.ts"
import type { SelectDefinition } from "./select-definition.ts"
import type { Scope } from "../../expressions/select-expression.ts"
import type { GroupOutput, Groups } from "./select-groups.ts"
import { RowReader } from "./select-row-reader.ts"

export type Grouper = Omit<Groups, "merge">

export class SingleRows implements Grouper {
  takenOfPartition = 0
  readonly #reader: RowReader
  readonly #scope: Scope
  readonly #output: GroupOutput
  #key: Buffer = Buffer.alloc(0)
  #perPartitionLimit = 0
  #hasRoom = true

  constructor({ table, selection }: SelectDefinition, output: GroupOutput) {
    this.#reader = new RowReader(table, selection.fetched, selection.needsCells)
    this.#scope = { row: this.#reader, terms: [], aggregates: [], nowSeconds: 0 }
    this.#output = output
  }

  start(_values: BoundValues, terms: Scope["terms"], nowSeconds: number, perPartitionLimit: number): void {
    this.#scope.terms = terms
    this.#scope.nowSeconds = nowSeconds
    this.#perPartitionLimit = perPartitionLimit
    this.#hasRoom = true
    this.takenOfPartition = 0
  }

  partition(key: Buffer, taken: number): void {
    this.#key = key
    this.takenOfPartition = taken
    this.#reader.partition(key)
  }

  row(bytes: Buffer, from: number): boolean {
    if (this.takenOfPartition >= this.#perPartitionLimit) return true
    if (!this.#hasRoom) return false
    this.takenOfPartition++
    this.#reader.row(bytes, from, this.#scope.nowSeconds)
    const clustering = bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from))
    this.#hasRoom = this.#output(this.#scope, clustering, this.#key)
    return true
  }

  finish(): void {}

  // Views have no static rows.
  staticRow(): void {}
  staticOnly(): boolean {
    return true
  }
}
