// Compares a table on both clusters. Their partitioners may order rows differently, so rows are matched by key:
//
// 1. Each row of the source is looked up on the target.
// 2. The target is scanned. If its keys have the same digest as the keys found in step 1, it has no other rows.
// 3. Otherwise, each row of the target is looked up on the source.
import { createHash } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { EXPIRY_TOLERANCE_SECONDS, rowDifference } from "./compare-rows.ts"
import type { Transfer } from "./copy-table.ts"
import { keyText } from "./layout.ts"
import { rowsText } from "./report.ts"
import { type CellRow, lookUp } from "./rows.ts"
import { scan } from "./scan.ts"
import type { Side } from "./session.ts"
import type { TablePair } from "./table-pair.ts"
import { CONCURRENCY } from "./throttle.ts"
import { forEachLimited } from "../client/concurrency.ts"

/** For each direction. */
const MAX_EXAMPLES = 5

/** Reports the result, and resolves with true if the tables are equal. */
export function verifyTable(transfer: Transfer, pair: TablePair): Promise<boolean> {
  return new Verification(transfer, pair).run()
}

class Verification {
  readonly #transfer: Transfer
  readonly #pair: TablePair
  readonly #differences = { source: 0, target: 0 }

  constructor(transfer: Transfer, pair: TablePair) {
    this.#transfer = transfer
    this.#pair = pair
  }

  async run(): Promise<boolean> {
    let digest = 0n
    const count = await this.#forEachRow("source", async (row) => {
      const other = await this.#lookUp("target", row)
      if (other !== null) digest += keyHash(row)
      if (rowDifference(row, other) !== null) await this.#confirm("source", row)
    })
    await this.#forEachRow("target", async (row) => void (digest -= keyHash(row)))
    if (digest !== 0n) {
      await this.#forEachRow("target", async (row) => {
        if ((await this.#lookUp("source", row)) === null) await this.#confirm("target", row)
      })
    }
    const { source, target } = this.#differences
    const outcome = source + target === 0 ? "all equal" : `${source} missing or different, ${target} only on the target`
    this.#transfer.report.result(`${this.#pair.source.name}: verified ${rowsText(count)}, ${outcome}`)
    return source + target === 0
  }

  /** Resolves with the number of rows. */
  async #forEachRow(side: Side, action: (row: CellRow) => Promise<void>): Promise<number> {
    const { limiter, maxRows, report } = this.#transfer
    const options = { maxRows, rowsPerSecond: limiter.rowsPerSecond }
    let total = 0
    for await (const { rows, count, fraction } of scan(this.#transfer[side], this.#pair[side], options)) {
      await limiter.take(count)
      await forEachLimited(rows, CONCURRENCY, action)
      total += count
      report.progress(`${this.#pair.source.name}: verifying the ${side}, ${rowsText(total)}`, fraction)
    }
    return total
  }

  #lookUp(side: Side, like: CellRow): Promise<CellRow | null> {
    const reader = this.#transfer[side]
    return reader.retry(() => lookUp(reader, this.#pair[side], like))
  }

  /** Reads both sides again before it reports a difference, because the row may have changed or expired meanwhile. */
  async #confirm(scanned: Side, like: CellRow): Promise<void> {
    for (let waits = 0; ; waits++) {
      const [source, target] = await Promise.all([this.#lookUp("source", like), this.#lookUp("target", like)])
      const difference = rowDifference(source, target)
      if (difference === null) return
      const isExpiring = [source, target].some((row) =>
        row?.cells.some(({ ttlSeconds }) => ttlSeconds > 0 && ttlSeconds <= EXPIRY_TOLERANCE_SECONDS),
      )
      if (isExpiring && waits <= EXPIRY_TOLERANCE_SECONDS) {
        await sleep(1000)
        continue
      }
      const layout = this.#pair.source
      if (++this.#differences[scanned] <= MAX_EXAMPLES)
        this.#transfer.report.result(`${layout.name} ${keyText(layout, like.key)}: ${difference}`)
      return
    }
  }
}

function keyHash({ key }: CellRow): bigint {
  const text = key.map((part) => part.toString("hex")).join(" ")
  return createHash("sha256").update(text).digest().readBigUInt64BE(0)
}
