// Decides what a pod does after losing its volume, and which nodes leave when the StatefulSet shrinks.
import type { PodHistory } from "./pod-history.ts"
import { type Member, ordinalOf } from "./pods.ts"

export type LostVolumeDecision =
  /** No member responds. The cluster may only be down, so the pod must not create another. */
  | { readonly kind: "awaitCluster" }
  /** The pod's former nodes have all left the cluster. */
  | { readonly kind: "join" }
  /** "awaitRemoval": the former node died while it was joining, so it owns nothing that a replacement could take. */
  | { readonly kind: "replace" | "awaitApproval" | "awaitRemoval"; readonly hostId: string }

/** `approved` is the host id that the operator has asked the pod to replace. */
export function decideLostVolume(
  formerHostIds: readonly string[],
  members: readonly Member[],
  approved: string | undefined,
): LostVolumeDecision {
  if (members.length === 0) return { kind: "awaitCluster" }
  const former = formerHostIds.flatMap((id) => members.filter(({ hostId }) => hostId === id)).at(-1)
  if (former === undefined) return { kind: "join" }
  const { hostId, state } = former
  if (state === "joining") return { kind: "awaitRemoval", hostId }
  return { kind: hostId === approved ? "replace" : "awaitApproval", hostId }
}

/** Returns the members to decommission so that `replicas` pods remain. Throws the reason if that is not safe. */
export function chooseLeavers(history: PodHistory, members: readonly Member[], replicas: number): Member[] {
  if (members.length === 0) throw new Error("none of the remaining pods responds")
  const podOf = ({ hostId }: Member): string => {
    const [pod, ...others] = [...history].flatMap(([name, hostIds]) => (hostIds.includes(hostId) ? [name] : []))
    if (pod === undefined) throw new Error(`no pod has recorded the host id ${hostId}. Restart or remove that node`)
    const other = others.find((name) => ordinalOf(name) < replicas !== ordinalOf(pod) < replicas)
    if (other === undefined) return pod
    throw new Error(
      `both ${pod} and ${other} have run the node ${hostId}. In the ConfigMap of members, remove that host id from ` +
        "the pod that no longer has its volume",
    )
  }
  const leavers = members.filter((member) => ordinalOf(podOf(member)) >= replicas)
  const obstacle = members.find(({ isUp, state }) => !isUp || state === "joining")
  if (leavers.length === 0 || obstacle === undefined) return leavers
  const reason = obstacle.isUp ? "is still joining" : "is down. Start, replace or remove it first"
  throw new Error(`the node ${obstacle.hostId} of ${podOf(obstacle)} ${reason}`)
}
