// Keeps a running node and the cluster's record of its protection (coordinator/cluster/protection.ts) in step. It stores the
// secret that the record proposes or requires, and reports this node's level and secret until the record has them.
import type { ClusterMetadata } from "../../coordinator/cluster/cluster-metadata.ts"
import {
  type ProtectionLevel,
  type ProtectionReport,
  pendingSecret,
  protectionAfter,
} from "../../coordinator/cluster/protection.ts"
import { tryToPropose } from "../../coordinator/moves/move-leader.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { Random } from "../../runtime/random.ts"
import type { Log } from "../support/log.ts"
import { type NodeSecret, randomSecret } from "./node-secret.ts"

export interface FollowerDeps {
  readonly metadata: ClusterMetadata
  readonly self: number
  readonly secret: NodeSecret
  readonly random: Random
  readonly log: Log
  /** The level of this start. */
  readonly level: ProtectionLevel
  /** The record's `disabledEpoch` from which that level was decided. */
  readonly disabledEpoch: Epoch
}

export class ProtectionFollower {
  readonly #deps: FollowerDeps
  #isBusy = false

  constructor(deps: FollowerDeps) {
    this.#deps = deps
  }

  start(): void {
    this.#deps.metadata.subscribe((now, before) => {
      if (now.protection !== before.protection) void this.follow()
    })
    void this.follow()
  }

  /** Never rejects for the disk or a missing majority. The node calls it periodically, which retries both. */
  async follow(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    const { metadata, log } = this.#deps
    try {
      for (let seen = null; seen !== metadata.current().protection;) {
        seen = metadata.current().protection
        await this.storeSecret()
        if (seen === metadata.current().protection) await this.#report()
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      log.warn(`The cluster secret could not be stored: ${error.message}`)
    } finally {
      this.#isBusy = false
    }
  }

  /** Resolves once the secret and the admin token match the record. Rejects with DiskError. */
  async storeSecret(): Promise<void> {
    const { metadata, secret, level, log } = this.#deps
    const { protection } = metadata.current()
    const pending = pendingSecret(protection)
    if (!secret.isRequired && pending !== null && pending !== secret.value) await secret.storePending(pending)
    if (!secret.isRequired && protection.secret === "required" && secret.value !== null) {
      await secret.require(secret.value)
      log.info("Other nodes now need the cluster secret, which is in the file cluster-secret of the data directory")
    }
    await secret.deriveToken(level !== "open")
  }

  async #report(): Promise<void> {
    const { metadata, self, secret, random, level, disabledEpoch } = this.#deps
    const { nodes, protection, epoch } = metadata.current()
    if (!nodes.has(self)) return
    const holdsPending = !secret.hasCertificates && secret.value !== null && secret.value === pendingSecret(protection)
    const holdsSecret = secret.isRequired || holdsPending
    const report: ProtectionReport = {
      kind: "protection",
      node: self,
      level,
      disabledEpoch,
      holdsSecret,
      candidate: "",
    }
    const next = protectionAfter({ protection, nodes: [...nodes.values()] }, report, epoch + 1)
    if (next !== protection)
      await tryToPropose(metadata, { ...report, candidate: holdsSecret ? "" : randomSecret(random) })
  }
}
