// Finds the StatefulSet's pods, and asks their nodes for the members of the cluster.
import { askNode } from "../admin/admin-client.ts"
import type { MemberStatus } from "../admin/member-operations.ts"
import { NotFoundError, callApi, ownNamespace, variable } from "./api.ts"

const ADMIN_PORT = "7199"
const TIMEOUT_MS = 10_000

export type Member = Pick<MemberStatus, "hostId" | "address" | "isUp" | "state">

/** The members of the cluster, as one of them knows them. */
export interface PodStatus {
  readonly pod: string
  /** The host id of the pod's node. */
  readonly self: string
  readonly members: readonly Member[]
}

/** The names of the pods that the StatefulSet should have now, in order. */
export async function currentPods(): Promise<string[]> {
  const name = variable("BELVEDERE_STATEFUL_SET")
  try {
    const { spec } = await callApi(`/apis/apps/v1/namespaces/${ownNamespace()}/statefulsets/${name}`)
    return Array.from({ length: spec?.replicas ?? 0 }, (_, ordinal) => `${name}-${ordinal}`)
  } catch (error) {
    // Operators delete a StatefulSet, leaving its pods, to change the volume template in the next upgrade.
    if (error instanceof NotFoundError) return []
    throw error
  }
}

export function ordinalOf(pod: string): number {
  return Number(pod.slice(pod.lastIndexOf("-") + 1))
}

export function hostOf(pod: string): string {
  return `${pod}.${variable("BELVEDERE_POD_DOMAIN")}`
}

/** Returns the status of those pods that respond and are members, starting with those that see the most nodes up. */
export async function askPods(pods: readonly string[]): Promise<PodStatus[]> {
  const results = await Promise.allSettled(pods.map(askPod))
  const upCount = ({ members }: PodStatus): number => members.filter(({ isUp }) => isUp).length
  return results
    .flatMap((result) => (result.status === "fulfilled" ? [result.value] : []))
    .filter(({ self, members }) => members.some(({ hostId }) => hostId === self))
    .sort((a, b) => upCount(b) - upCount(a))
}

/** The nodes that any of the pods lists as a member, so that a pod with outdated metadata hides none. */
export function allMembers(statuses: readonly PodStatus[]): Member[] {
  const listed = statuses.toReversed().flatMap(({ members }) => members)
  return [...new Map(listed.map((member) => [member.hostId, member])).values()]
}

async function askPod(pod: string): Promise<PodStatus> {
  const target = { host: hostOf(pod), port: ADMIN_PORT }
  const { self, members } = await askNode(target, "status", [], undefined, AbortSignal.timeout(TIMEOUT_MS))
  return { pod, self: self as string, members: members as Member[] }
}
