// What a node does when its disk fails: commit_failure_policy for the commit log, disk_failure_policy for data files.
//
//   log fails        die: the process ends. stop: clients and other nodes are not served any more, the process stays to be looked at.
//                    stop_commit: writes are refused, reads go on (the log sees to that). ignore: told, and tried again.
//   other file fails die: the process ends. stop_paranoid: service ends. stop: service ends when the disk refused an operation, not for
//                    a file that is damaged. best_effort: the store goes on without the file. ignore: the request fails, and that is all.
//
// A disk that is full has not failed, nor has one on which no more files can be opened: writes are refused, reads go on, under every policy.
// What happens before the node serves clients, such as a damaged log, ends the start of the process whatever the policy,
// except where `ignore` goes on.
import { kindOfError } from "../../runtime/bugs.ts"
import { DiskError } from "../../runtime/disk.ts"
import { WriteRefusedError, isUsedUp } from "../../storage/directory/errors.ts"
import type { CommitFailurePolicy, DiskFailurePolicy } from "../../storage/tables/store-options.ts"
import type { Log } from "../support/log.ts"

/** As Cassandra's, so that a supervisor can tell. */
export const EXIT_CODE = 100

export interface FailurePolicyOptions {
  readonly commit: CommitFailurePolicy
  readonly disk: DiskFailurePolicy
  readonly log: Log
  /** Ends service to clients and to other nodes. Called once. */
  readonly stopTransports: () => void
  /** Ends the process at once. */
  readonly exit: (code: number) => void
}

export class FailurePolicy {
  readonly #options: FailurePolicyOptions
  #isStopped = false
  /** The first failure that ended service; null: it goes on. */
  stoppedBy: string | null = null

  constructor(options: FailurePolicyOptions) {
    this.#options = options
  }

  /** StoreEvents.logFailed. */
  readonly logFailed = (error: Error): void => {
    const { commit, log } = this.#options
    if (error instanceof WriteRefusedError) {
      log.error(`Writes are refused: ${error.message}`)
      return
    }
    log.error(`${error.message}. Commit disk failure policy is ${commit}`)
    if (commit === "die") this.#die()
    if (commit === "stop") this.#stop(error)
  }

  /** StoreEvents.diskFailed, and what the disk refuses to others. */
  readonly diskFailed = (error: Error): void => {
    const { disk, log } = this.#options
    if (isUsedUp(error)) {
      log.error(`${error.message}. The disk has not failed: service goes on`)
      return
    }
    log.error(`${error.message}. Disk failure policy is ${disk}`)
    if (disk === "die") this.#die()
    // One damaged file does not say that the disk has failed.
    if (disk === "stop_paranoid" || (disk === "stop" && error instanceof DiskError)) this.#stop(error)
  }

  /** StoreEvents.failed: of a flush or a compaction. */
  readonly backgroundFailed = (error: Error): void => {
    this.#options.log.error(`Background work of the storage failed: ${error.message}`)
    this.#judge(error)
  }

  /** A change of schema or topology could not be made durable here. Throws a bug. */
  readonly metadataFailed = (error: unknown): void => {
    if (kindOfError(error) !== "expected") throw error
    this.#options.log.error(`A change of the cluster's metadata could not be applied: ${(error as Error).message}`)
    this.#judge(error as Error)
  }

  #judge(error: Error): void {
    if (!isUsedUp(error) && (error instanceof DiskError || error.name === "CorruptFileError")) this.diskFailed(error)
  }

  #stop(error: Error): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.stoppedBy = error.message
    this.#options.log.error("Stopping service to clients and to other nodes")
    this.#options.stopTransports()
  }

  #die(): void {
    this.#options.log.error(`Exiting with code ${EXIT_CODE}`)
    this.#options.exit(EXIT_CODE)
  }
}
