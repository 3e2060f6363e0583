// A model of a table that has only the sizes and token spans of its SSTables, so that tests can compact terabytes.
import { type Choice, type ChoiceContext, type SSTableInfo, compareBigInt, totalBytes } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { deepestSet, spanOf } from "./overlaps.ts"
import { nextStep } from "./steps.ts"
import { chooseCompaction } from "./strategy.ts"
import { CONTEXT, tableOf } from "./testing.ts"

const MAX_ROUNDS = 20_000

export class ModelTable {
  sstables: SSTableInfo[]
  options: CompactionOptions
  /** The size of all distinct keys. Writes choose among them at random, so a merge removes the duplicates. */
  liveBytes = Infinity
  diskBytes = Infinity
  writtenBytes = 0
  largestStepBytes = 0
  onStep: (choice: Choice, inputs: readonly SSTableInfo[]) => void = () => {}
  #number: number

  constructor(options: CompactionOptions, sstables: readonly SSTableInfo[] = []) {
    this.options = options
    this.sstables = [...sstables]
    this.#number = sstables.reduce((highest, { number }) => Math.max(highest, number), 0)
  }

  get depth(): number {
    return deepestSet(this.sstables).length
  }
  get context(): ChoiceContext {
    return { ...CONTEXT, roomBytes: this.diskBytes - totalBytes(this.sstables) }
  }

  flush(more: Partial<SSTableInfo>): void {
    this.sstables.push(tableOf(++this.#number, more))
  }

  /** Compacts until the engine chooses nothing. */
  settle(): this {
    for (let rounds = 0; rounds < MAX_ROUNDS; rounds++) {
      const choice = chooseCompaction(this.sstables, this.options, this.context)
      if (choice === null) return this
      this.apply(choice)
    }
    throw new Error("compaction does not end")
  }

  major(): this {
    for (let [left, rounds] = [this.sstables, 0]; left.length > 0; rounds++) {
      if (rounds === MAX_ROUNDS) throw new Error("the major compaction does not end")
      const step = nextStep({ reason: "major", sstables: left }, this.options, this.context.roomBytes)
      const outputs = this.apply(step)
      left = [
        ...(step.isPartial === true ? outputs : []),
        ...left.filter(({ number }) => !step.inputs.includes(number)),
      ]
    }
    return this
  }

  apply(choice: Choice): SSTableInfo[] {
    const inputs = this.sstables.filter(({ number }) => choice.inputs.includes(number))
    this.onStep(choice, inputs)
    const outputs = choice.kind === "drop" ? [] : this.#outputsOf(choice, inputs)
    this.sstables = [...outputs, ...this.sstables.filter((sstable) => !inputs.includes(sstable))]
    this.writtenBytes += totalBytes(outputs)
    this.largestStepBytes = Math.max(this.largestStepBytes, totalBytes(inputs))
    return outputs
  }

  /** Each input's data is spread evenly over its span. */
  #outputsOf({ cuts, isPartial }: Choice, inputs: readonly SSTableInfo[]): SSTableInfo[] {
    const edges = inputs.flatMap(({ firstToken, lastToken }) => [firstToken, lastToken + 1n])
    const starts = [...new Set([...edges, ...cuts.boundaries])].sort(compareBigInt)
    const files: { firstToken: bigint; lastToken: bigint; bytes: number }[] = []
    let isCut = true
    for (let [at, from] = [1, spanOf(inputs).firstToken]; at < starts.length;) {
      const end = starts[at] as bigint
      const perToken = this.#bytesAt(from, inputs)
      isCut ||= cuts.boundaries.includes(from) && (files.at(-1)?.bytes ?? 0) >= cuts.minOutputBytes
      if (isCut && perToken > 0) files.push({ firstToken: from, lastToken: from, bytes: 0 })
      const file = files.at(-1) as (typeof files)[number]
      const fitting = perToken > 0 ? Math.ceil((cuts.maxOutputBytes - file.bytes) / perToken) : Infinity
      const to = fitting < Number(end - from) ? from + BigInt(Math.max(1, fitting)) : end
      file.bytes += perToken * Number(to - from)
      if (perToken > 0) [file.lastToken, isCut] = [to - 1n, to < end]
      from = to
      if (to === end) at++
    }
    const timestamps = inputs.flatMap((input) => [input.minTimestamp, input.maxTimestamp]).sort(compareBigInt)
    const common = {
      minTimestamp: timestamps[0] as bigint,
      maxTimestamp: timestamps.at(-1) as bigint,
      createdAt: CONTEXT.nowSeconds,
      hasStoredLevel: inputs.every(({ hasStoredLevel }) => hasStoredLevel),
      wasSplit: isPartial === true && inputs.length === 1,
    }
    return files.map((file) =>
      tableOf(++this.#number, { ...file, ...common, bytes: Math.max(1, Math.round(file.bytes)) }),
    )
  }

  #bytesAt(token: bigint, inputs: readonly SSTableInfo[]): number {
    const live = this.liveBytes / 2 ** 64
    let sum = 0
    for (const { firstToken, lastToken, bytes } of inputs)
      if (firstToken <= token && token <= lastToken)
        sum += (bytes / Number(lastToken - firstToken + 1n)) * (1 - sum / live)
    return sum
  }
}
