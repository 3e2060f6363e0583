// The cluster's key for sealed paging states. It is stored with the roles, so every coordinator has it, also after a
// restart. A new cluster gets it with its first role; an upgraded one at the first read that needs it.
import { type PagingKey, rolesPatch } from "../../data/roles.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Random } from "../../runtime/random.ts"
import { type ClusterMetadata, StaleSchemaError } from "../cluster/cluster-metadata.ts"
import { FEATURE_LEVEL } from "../cluster/features.ts"
import { asRequestError } from "./schema-execution.ts"

export interface PagingKeyDeps {
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly random: Random
}

const SECRET_BYTES = 32
/** How long queries that began before the key existed may continue. */
const GRACE_MICROS = 3600 * 1_000_000
const MAX_ATTEMPTS = 20

export function newPagingKey(random: Random, plainUntilMicros: number): PagingKey {
  return { secret: random.bytes(SECRET_BYTES).toString("base64"), plainUntilMicros }
}

/** Older releases cannot continue from a sealed state, so there is no key while one of them is a member. */
export function mayCreatePagingKey(metadata: ClusterMetadata): boolean {
  return metadata.outdatedMember(FEATURE_LEVEL.viewRules) === null
}

/** Resolves when this node has the key, or there can be none yet. Rejects with RequestErrors. */
export async function ensurePagingKey({ metadata, clock, random }: PagingKeyDeps): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    await metadata.reachedNewest()
    const { roles, rolesEpoch } = metadata.current()
    if (roles.pagingKey !== undefined || !mayCreatePagingKey(metadata)) return
    const patch = rolesPatch(roles, { ...roles, pagingKey: newPagingKey(random, clock.nowMicros() + GRACE_MICROS) })
    try {
      await metadata.propose({ kind: "roles", expected: rolesEpoch, patch })
      return
    } catch (error) {
      if (!(error instanceof StaleSchemaError) || attempt === MAX_ATTEMPTS) throw asRequestError(error)
    }
  }
}
