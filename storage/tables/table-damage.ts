// One table's marks (data/damage.ts), and its suspect SSTables: those with data from before the latest mark. Compaction
// keeps them apart from the others, so that a refill can discard the old data and keep the writes since the mark.
//
// After a mark, all SSTables are suspect until the memtable has been flushed and the list is sealed.
import type { DamageCause, Mark } from "../../data/damage.ts"
import { differenceOf, intersectionOf, parseRanges, storedRanges, unionOf } from "../../data/range-set.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { ManifestDamage, ManifestSSTable } from "../directory/manifest.ts"

export class TableDamage {
  marks: readonly Mark[] = []
  /** The union of the marks. */
  ranges: readonly TokenRange[] = []
  /** See DamageStore.versionOf. */
  version = 0
  #suspects: Set<number> | null = null

  get isMarked(): boolean {
    return this.marks.length > 0
  }

  get isSealed(): boolean {
    return !this.isMarked || this.#suspects !== null
  }

  /** The numbers of the quarantined SSTables. */
  get files(): number[] {
    return this.marks.flatMap(({ file }) => file ?? [])
  }

  isSuspect(number: number): boolean {
    return this.isMarked && (this.#suspects?.has(number) ?? true)
  }

  add(mark: Mark): void {
    if (mark.ranges.length === 0) return
    this.#set([...this.marks, mark])
    this.#suspects = null
    this.version++
  }

  suspect(number: number): void {
    this.#suspects?.add(number)
    this.version++
  }

  seal(suspects: readonly number[]): void {
    this.#suspects = new Set(suspects)
    this.version++
  }

  remove(ranges: readonly TokenRange[], cause?: DamageCause): void {
    const isChosen = (mark: Mark): boolean => (cause ?? mark.cause) === mark.cause
    this.#set(
      this.marks.map((mark) => (isChosen(mark) ? { ...mark, ranges: differenceOf(mark.ranges, ranges) } : mark)),
    )
  }

  /** Keeps the ranges marked, but lets no quarantined file bring them back. */
  detachFiles(ranges: readonly TokenRange[]): void {
    this.#set(
      this.marks.flatMap((mark) => [
        { ...mark, ranges: differenceOf(mark.ranges, ranges) },
        { cause: mark.cause, ranges: intersectionOf(mark.ranges, ranges) },
      ]),
    )
  }

  fileRestored(file: number): void {
    this.#set(this.marks.map((mark) => (mark.file === file ? { cause: "restored", ranges: mark.ranges } : mark)))
  }

  restore({ marks, suspects }: ManifestDamage): void {
    this.#set(marks.map((mark) => ({ ...mark, ranges: parseRanges(mark.ranges) })))
    this.#suspects = suspects === undefined ? null : new Set(suspects)
    this.version++
  }

  /**
   * Returns the manifest's record after a change of the live SSTables. Files that replace a suspect one become suspect.
   * If the change then fails, the list is only longer than it needs to be.
   */
  afterChange(before: readonly ManifestSSTable[], after: readonly ManifestSSTable[]): { damage?: ManifestDamage } {
    if (!this.isMarked) return {}
    const [old, live] = [before, after].map((list) => new Set(list.map(({ number }) => number))) as [
      Set<number>,
      Set<number>,
    ]
    const inputs = [...old].filter((number) => !live.has(number)).map((number) => this.isSuspect(number))
    if (inputs.includes(true)) for (const number of live) if (!old.has(number)) this.#suspects?.add(number)
    if (inputs.includes(true) && inputs.includes(false)) this.version++
    const marks = this.marks.map((mark) => ({ ...mark, ranges: storedRanges(mark.ranges) }))
    return {
      damage: this.isSealed ? { marks, suspects: [...live].filter((number) => this.isSuspect(number)) } : { marks },
    }
  }

  #set(marks: readonly Mark[]): void {
    const groups = Map.groupBy(marks, ({ cause, file }) => `${cause} ${file}`)
    this.marks = [...groups.values()]
      .map((alike) => ({ ...(alike[0] as Mark), ranges: unionOf(alike.flatMap(({ ranges }) => ranges)) }))
      .filter(({ ranges }) => ranges.length > 0)
    this.ranges = unionOf(this.marks.flatMap(({ ranges }) => ranges))
  }
}
