// The batches workload: logged batches that write to two tables, in partitions that generally have different replicas.
//
// Invariant 1: an acknowledged batch is fully applied.
// Invariant 2: after batchlog replay, any other batch is applied either fully or not at all.
import { type Rows, type Session, type Verdict, type Workload, differing } from "./workload.ts"

export class Batches implements Workload {
  readonly name = "batches"
  readonly clients = 3
  readonly schema = [
    "CREATE TABLE ks.batches_left (id int PRIMARY KEY, v int)",
    "CREATE TABLE ks.batches_right (id int PRIMARY KEY, v int)",
  ]
  steps = 0
  unknown = 0
  #last = 0
  readonly #acknowledged = new Set<number>()

  async step(_client: number, session: Session): Promise<void> {
    const id = ++this.#last
    const { kind } = await session.ask(
      `BEGIN BATCH INSERT INTO ks.batches_left (id, v) VALUES (${id}, 1); INSERT INTO ks.batches_right (id, v) VALUES (${-id}, 1); APPLY BATCH`,
    )
    this.steps++
    if (kind === "done") this.#acknowledged.add(id)
    else if (kind === "unknown") this.unknown++
  }

  reads(): readonly string[] {
    return ["SELECT id FROM ks.batches_left", "SELECT id FROM ks.batches_right"]
  }

  judge([leftRows = [], rightRows = []]: readonly Rows[]): Verdict {
    const left = new Set(leftRows.map(([id]) => Number(id)))
    const right = new Set(rightRows.map(([id]) => -Number(id)))
    const wrong: string[] = []
    const unfinished: string[] = []
    for (const id of this.#acknowledged)
      if (!left.has(id) || !right.has(id))
        wrong.push(`batch ${id} was acknowledged but is ${left.has(id) || right.has(id) ? "half applied" : "missing"}`)
    for (const id of differing(left, right))
      if (!this.#acknowledged.has(id)) unfinished.push(`batch ${id} is half applied`)
    return { wrong, unfinished }
  }
}
