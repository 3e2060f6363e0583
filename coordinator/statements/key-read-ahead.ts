// Reads the next keys of a SELECT's IN list together, so that their waits for disks and replicas overlap. Each is an
// ordinary read into a small buffer, which is replayed when the SELECT asks for that key.
//
// INVARIANT: the SELECT receives the rows, or the error, that its own command would have returned. After a response that is
// too large for that, nothing more is read ahead, so a page wastes at most one group of reads.
import type { RequestError } from "../../cql/errors.ts"
import type { Select } from "../../cql/plan.ts"
import type { RowSink } from "../../data/local-store.ts"
import { type ReadCommand, type ReadOmissions, copyReadCommand } from "../../data/read-command.ts"
import { Buffer } from "../../runtime/pure.ts"
import { LookupBuffer } from "../indexes/lookup-response.ts"
import { isCutResponse, replayResponse } from "../reads/read-response.ts"
import type { Completion } from "../requests/coordinator.ts"

type Read = (command: ReadCommand, sink: RowSink, completion: Completion) => void

export class KeyReadAhead {
  readonly #select: Select
  readonly #read: Read
  readonly #retry: (command: ReadCommand) => void
  readonly #started: EarlyRead[] = []
  #isWorthwhile = true

  /** `retry` must pass the command to `read` again. It is called when a response that `read` has waited for is there. */
  constructor(select: Select, read: Read, retry: (command: ReadCommand) => void) {
    this.#select = select
    this.#read = read
    this.#retry = retry
  }

  /** Serves the SELECT's current command. */
  read(command: ReadCommand, completion: Completion): void {
    const [early] = this.#started
    if (early === undefined) this.#startUpcoming()
    if (early?.isFor(command) !== true) return this.#read(command, this.#select, completion)
    if (early.outcome === undefined) {
      early.onDone = () => this.#retry(command)
      return
    }
    this.#started.shift()
    if (early.outcome !== null) return completion.done(early.outcome)
    if (!early.answers(command)) {
      this.#isWorthwhile = false
      return this.#read(command, this.#select, completion)
    }
    replayResponse(early.out.view(), this.#select)
    completion.done(null)
  }

  #startUpcoming(): void {
    if (!this.#isWorthwhile) return
    for (const command of this.#select.upcoming?.() ?? []) {
      // The read may outlive the request.
      const early = new EarlyRead(copyReadCommand(command), this.#select)
      this.#started.push(early)
      this.#read(early.command, early, early)
    }
  }
}

class EarlyRead extends LookupBuffer implements Completion {
  readonly command: ReadCommand
  readonly omissions: ReadOmissions | undefined
  readonly holdsPart = true
  outcome: RequestError | null | undefined = undefined
  onDone: (() => void) | null = null
  #liveRows = 0

  constructor(command: ReadCommand, { omissions, ignoresRangeTombstones = false }: Select) {
    const { pageBytes = Infinity } = command
    super(pageBytes, ignoresRangeTombstones)
    this.maxBytes = pageBytes
    this.command = command
    this.omissions = omissions
  }

  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (live) this.#liveRows++
    return super.row(bytes, from, to, live)
  }

  done(error: RequestError | null): void {
    this.outcome = error
    this.onDone?.()
  }

  isFor({ target, after }: ReadCommand): boolean {
    const own = this.command.target
    return (
      after === null &&
      target.kind === "partition" &&
      own.kind === "partition" &&
      Buffer.compare(own.key, target.key) === 0
    )
  }

  /** Whether the response has the whole partition, and that fits within the command's limit. */
  answers({ limit }: ReadCommand): boolean {
    return (
      this.#liveRows < this.command.limit &&
      this.#liveRows <= limit &&
      !this.isStopped &&
      !isCutResponse(this.out.view())
    )
  }
}
