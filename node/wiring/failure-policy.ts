// Applies Cassandra's commit_failure_policy to failures of the commit log, and disk_failure_policy to those of other
// files.
//
//   commit log   die            the process exits
//                stop           the node stops serving clients and peers; the process stays up for inspection
//                stop_commit    the commit log rejects writes; reads continue
//                ignore         the failure is logged, and the operation is retried
//   other files  die            the process exits
//                stop_paranoid  the node stops serving
//                stop           the node stops serving after a disk error, but not after a corrupt file
//                best_effort    the store continues without the file
//                ignore         only the request fails
//
// A full disk and a lack of file descriptors are not failures: under every policy, writes are rejected and reads
// continue. A failure before the node serves clients, such as a damaged commit log, aborts startup under every policy,
// except where `ignore` continues.
import { kindOfError } from "../../runtime/bugs.ts"
import { DiskError } from "../../runtime/disk.ts"
import { WriteRefusedError, isResourceExhausted } from "../../storage/directory/errors.ts"
import type { CommitFailurePolicy, DiskFailurePolicy } from "../../storage/tables/store-options.ts"
import type { Log } from "../support/log.ts"

/** The same exit code as Cassandra's, so that a supervisor can recognize a disk failure. */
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
  /** The message of the failure that stopped service, or null while the node is in service. */
  stoppedBy: string | null = null

  constructor(options: FailurePolicyOptions) {
    this.#options = options
  }

  /** Handles a commit log failure (StoreEvents.logFailed). */
  readonly logFailed = (error: Error): void => {
    const { commit, log } = this.#options
    if (error instanceof WriteRefusedError) {
      log.error(`Writes are rejected: ${error.message}`)
      return
    }
    log.error(`${error.message}. Commit disk failure policy is ${commit}`)
    if (commit === "die") this.#die()
    if (commit === "stop") this.#stop(error)
  }

  /** Handles a disk failure reported by the store (StoreEvents.diskFailed) or by another component, such as hints. */
  readonly diskFailed = (error: Error): void => {
    const { disk, log } = this.#options
    if (isResourceExhausted(error)) {
      log.error(`${error.message}. The disk has not failed: service continues`)
      return
    }
    log.error(`${error.message}. Disk failure policy is ${disk}`)
    if (disk === "die") this.#die()
    // Under "stop", one corrupt file does not mean that the disk has failed.
    if (disk === "stop_paranoid" || (disk === "stop" && error instanceof DiskError)) this.#stop(error)
  }

  /** Handles a failed flush or compaction (StoreEvents.failed). */
  readonly backgroundFailed = (error: Error): void => {
    this.#options.log.error(`A background storage task failed: ${error.message}`)
    this.#applyPolicyIfDiskFailed(error)
  }

  /** Handles a schema or topology change that this node could not make durable. Rethrows errors that are bugs. */
  readonly metadataFailed = (error: unknown): void => {
    if (kindOfError(error) !== "expected") throw error
    this.#options.log.error(`A change of the cluster's metadata could not be applied: ${(error as Error).message}`)
    this.#applyPolicyIfDiskFailed(error as Error)
  }

  #applyPolicyIfDiskFailed(error: Error): void {
    if (!isResourceExhausted(error) && (error instanceof DiskError || error.name === "CorruptFileError"))
      this.diskFailed(error)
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
