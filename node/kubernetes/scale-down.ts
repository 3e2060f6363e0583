// scale-down REPLICAS: the Helm chart's hook before an upgrade or rollback. It succeeds only once the pods beyond the
// first REPLICAS are no longer members. If it is interrupted, the decommission continues and the next run awaits it.
import { spawnSync } from "node:child_process"
import { chooseLeavers } from "./decisions.ts"
import { forgetPod, readHistory } from "./pod-history.ts"
import { type Member, allMembers, askPods, currentPods, ordinalOf } from "./pods.ts"

try {
  await scaleDown(Number(process.argv[2]), process.argv[3] === "--assumed")
} catch (error) {
  process.stderr.write(`Cannot scale down: ${(error as Error).message}\n`)
  process.exitCode = 1
}

/** `isAssumed` means that the count is the default of a chart that could not read the cluster's size. */
async function scaleDown(replicas: number, isAssumed: boolean): Promise<void> {
  const history = await readHistory()
  const pods = [...new Set([...(await currentPods()), ...history.keys()])]
  const surplus = pods.filter((pod) => ordinalOf(pod) >= replicas)
  // Other upgrades must not depend on the cluster, because they may be meant to repair it.
  if (surplus.length === 0) return
  if (isAssumed) throw new Error(`the cluster has ${pods.length} pods, and the value "replicas" is not set. Set it`)
  const remaining = pods.filter((pod) => !surplus.includes(pod))
  const members = allMembers(await askPods(remaining))
  // Pods that could not be scheduled have never started a node.
  if (members.length === 0 && history.size > 0 && !surplus.some((pod) => history.has(pod))) return
  decommission(chooseLeavers(history, members, replicas))
  const known = new Set(members.map(({ hostId }) => hostId))
  if (allMembers(await askPods(remaining)).some(({ hostId }) => !known.has(hostId)))
    throw new Error("another node has joined in the meantime. Repeat the command")
  for (const pod of surplus) {
    await forgetPod(pod)
    process.stdout.write(`${pod} is no longer a member. Delete the claim data-${pod} before you scale up again.\n`)
  }
}

/** Uses one range movement, so that all nodes leave or none does. */
function decommission([first, ...others]: readonly Member[]): void {
  if (first === undefined) return
  const companions = others.length === 0 ? [] : ["--with", others.map(({ hostId }) => hostId).join(",")]
  const { status } = spawnSync("nodetool", ["-h", first.address, "decommission", ...companions], { stdio: "inherit" })
  if (status !== 0) throw new Error("nodetool decommission failed")
}
