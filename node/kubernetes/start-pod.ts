// The command of the Helm chart's pods. It works out the options that depend on the pod's zone and history, and then
// replaces itself with the image's entry point, to which it passes its own arguments too.
//
// Invariants:
// - A pod that has had another host id never creates a cluster, and replaces its former node only when asked to.
// - A pod that has its data starts even if the Kubernetes API is down.
import { setTimeout as sleep } from "node:timers/promises"
import { assert } from "../../runtime/pure.ts"
import { RealClock } from "../../runtime/real/real-clock.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { RealRandom } from "../../runtime/real/real-random.ts"
import { type Membership, readMembership } from "../members/membership.ts"
import { openIdentity } from "../support/identity.ts"
import { createLog } from "../support/log.ts"
import { type ApiObject, callApi, ownNamespace, variable } from "./api.ts"
import { decideLostVolume } from "./decisions.ts"
import { historyName, recordHostId } from "./pod-history.ts"
import { allMembers, askPods, currentPods, hostOf, ordinalOf } from "./pods.ts"

const DATA_DIRECTORY = "/var/lib/cassandra"
const ENTRY_POINT = "/opt/belvedere/docker/entrypoint.sh"
const REPLACE_ANNOTATION = "belvedere/replace"
const RETRY_MS = 5000
const POD = variable("BELVEDERE_POD")

const log = createLog("INFO", (line) => process.stdout.write(line))
const disk = new RealDisk()

// PID 1 in a container ignores signals that it has no handler for.
process.on("SIGTERM", () => process.exit(143))
const membership = readMembership(disk, DATA_DIRECTORY)
const options = membership === null ? await untilAllowedToJoin() : await memberOptions(membership)
assert(process.execve !== undefined, "the image's Node.js has execve")
process.execve(ENTRY_POINT, [ENTRY_POINT, ...options, ...process.argv.slice(2)], process.env)

async function memberOptions({ self, state }: Membership): Promise<string[]> {
  const own = state.nodes.find(({ node }) => node === self)
  if (own === undefined) {
    log.warn(`This volume's node has left the cluster. To join as a new node, delete the claim data-${POD} and the pod`)
    return []
  }
  await recordHostId(POD, own.hostId).catch((error: Error) => log.warn(error.message))
  return [`--rack=${own.rack}`]
}

async function untilAllowedToJoin(): Promise<string[]> {
  const lock = disk.lock(`${DATA_DIRECTORY}/node.lock`)
  const ports = { random: new RealRandom(), clock: new RealClock() }
  const { hostId } = await openIdentity(disk, DATA_DIRECTORY, variable("CASSANDRA_CLUSTER_NAME"), ports)
  lock.release()
  for (let logged = ""; ; await sleep(RETRY_MS)) {
    try {
      return await joinOptions(hostId)
    } catch (error) {
      const { message } = error as Error
      if (message !== logged) log.warn(`WAITING: ${message}`)
      logged = message
    }
  }
}

/** Throws the reason if the node must not start yet. */
async function joinOptions(hostId: string): Promise<string[]> {
  const history = await recordHostId(POD, hostId)
  const former = (history.get(POD) ?? []).filter((id) => id !== hostId)
  if (former.length === 0) await checkTurn()
  const pod = await callApi(`/api/v1/namespaces/${ownNamespace()}/pods/${POD}`)
  const rejoining = former.length === 0 ? [] : await lostVolumeOptions(former, pod)
  return [...rejoining, ...(await rackOptions(pod))]
}

/**
 * New pods join in order. Beside members before 0.5.0, a write would fail if two of its future replicas were still
 * starting. Seeds do not wait, because a new cluster needs all of them to respond.
 */
async function checkTurn(): Promise<void> {
  if (variable("CASSANDRA_SEEDS").split(",").includes(hostOf(POD))) return
  const previous = `${variable("BELVEDERE_STATEFUL_SET")}-${ordinalOf(POD) - 1}`
  const [status] = await askPods([previous])
  if (status?.members.find(({ hostId }) => hostId === status.self)?.state !== "normal")
    throw new Error(`${POD} joins once ${previous} is up and has joined`)
}

async function lostVolumeOptions(former: readonly string[], { metadata }: ApiObject): Promise<string[]> {
  const peers = await askPods((await currentPods()).filter((pod) => pod !== POD))
  const decision = decideLostVolume(former, allMembers(peers), metadata.annotations?.[REPLACE_ANNOTATION])
  // A node that is not among its own seeds cannot create a cluster.
  const seeds = `--seeds=${peers.map(({ pod }) => hostOf(pod)).join(",")}`
  const kubectl = `kubectl -n ${ownNamespace()}`
  switch (decision.kind) {
    case "join":
      return [seeds]
    case "replace":
      return [seeds, `--replace=${decision.hostId}`]
    case "awaitApproval":
      throw new Error(
        `${POD} is a member, but its volume is empty. Give it its volume back or, to stream its data from the ` +
          `other nodes, run: ${kubectl} annotate --overwrite pod ${POD} ${REPLACE_ANNOTATION}=${decision.hostId}`,
      )
    case "awaitRemoval":
      throw new Error(
        `${POD} lost its volume while it was joining. To end that attempt, ` +
          `run: ${kubectl} exec ${peers[0]?.pod} -- nodetool removenode ${decision.hostId}`,
      )
    case "awaitCluster":
      throw new Error(
        `${POD} has lost its volume, and no other member responds. If all volumes are lost and you want a new, ` +
          `empty cluster, run: ${kubectl} patch configmap ${historyName()} -p '{"data":null}'`,
      )
  }
}

async function rackOptions({ spec }: ApiObject): Promise<string[]> {
  const label = variable("BELVEDERE_RACK_LABEL")
  if (label === "") return []
  const rack = (await callApi(`/api/v1/nodes/${spec?.nodeName}`)).metadata.labels?.[label] ?? ""
  if (rack !== "") return [`--rack=${rack}`]
  log.warn(`The Kubernetes node ${spec?.nodeName} has no label ${label}, so this pod joins the default rack`)
  return []
}
