// Preloaded into the nodes of write-three-nodes.ts, to leave work unfinished. It wraps the code of the release that the
// node runs. The rows of STALLED_KEYS are never written, so a batch stays in the batch log and a Paxos proposal is never
// committed. The file `stall` in the working directory adds one of these:
//
//   switch   a range movement never leaves its switch step
//   absence  every peer that is down has been absent for ABSENCE_SECONDS (release 0.2.0)
import { existsSync, readFileSync } from "node:fs"
import { pathToFileURL } from "node:url"
import { isMainThread } from "node:worker_threads"
import { mutationKey } from "../../data/rows/mutation.ts"
import { ABSENCE_SECONDS, STALLED_KEYS } from "./three-nodes.ts"

if (isMainThread) {
  const urlOf = (path: string): URL => new URL(`../${path}`, pathToFileURL(process.argv[1]!))
  const step = (): string | null => (existsSync("stall") ? readFileSync("stall", "utf8") : null)

  const writes = (await import(urlOf("coordinator/writes/write-path.ts").href)).WritePath.prototype
  const { write } = writes
  writes.write = function (keyspace: string, mutations: Buffer, ...rest: unknown[]): void {
    const isStalled = keyspace === "ks" && STALLED_KEYS.includes(mutationKey(mutations).readInt32BE())
    if (!isStalled) write.call(this, keyspace, mutations, ...rest)
  }

  const metadata = (await import(urlOf("node/metadata/metadata-service.ts").href)).MetadataService.prototype
  const { propose } = metadata
  metadata.propose = function (change: { kind: string; from?: string }): Promise<unknown> {
    const isStalled = change.kind === "nextStep" && change.from === "switch" && step() === "switch"
    return isStalled ? new Promise(() => undefined) : propose.call(this, change)
  }

  const absencesUrl = urlOf("node/members/absences.ts")
  if (existsSync(absencesUrl)) {
    const absences = (await import(absencesUrl.href)).Absences.prototype
    const { tick } = absences
    absences.tick = function (seconds: number, down: readonly number[]): void {
      const skips = step() === "absence" && down.some((node) => this.secondsOf(node) < ABSENCE_SECONDS)
      tick.call(this, skips ? ABSENCE_SECONDS : seconds, down)
    }
  }
}
