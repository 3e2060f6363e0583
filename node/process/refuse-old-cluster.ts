// Stops a node before it changes its data directory, if its cluster is not ready for a rolling upgrade. The node would be cut
// off from a member that is too old, and could no longer return to its former release.
//
// A directory that has neither finished the previous release's upgrade nor run this release can only be part of a stopped
// upgrade, so no member may be running an earlier release. The node only shakes hands with the members, so none marks it as up.
import { PREVIOUS_RELEASE, RELEASE, RELEASE_NAMES } from "../../coordinator/cluster/release.ts"
import type { Disk } from "../../runtime/disk.ts"
import { formatEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"
import { RealClock } from "../../runtime/real/real-clock.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { type PeerHandshake, TRANSPORT_VERSION, isRefusedAsNewer } from "../../runtime/real/network-handshake.ts"
import { recordedDialect } from "../members/dialect-agreement.ts"
import { JoinRefusedError, isOwnAddress, readCommittedMembership } from "../members/membership.ts"
import { endpointOf } from "../members/peer-judge.ts"
import { NodeSecret } from "../security/node-secret.ts"
import type { NodeConfig } from "../settings/config.ts"
import { type Identity, ROLLING_FORMAT, readIdentity } from "../support/identity.ts"
import type { Log } from "../support/log.ts"
import { realNetwork } from "./real-network.ts"

const OWN_NAME = RELEASE_NAMES[RELEASE]
const PREVIOUS_NAME = RELEASE_NAMES[PREVIOUS_RELEASE]

/** Throws JoinRefusedError. Does nothing for a new directory. */
export async function refuseOldCluster(config: NodeConfig, log: Log): Promise<void> {
  const disk = new RealDisk()
  const identity = readIdentity(disk, config.dataDirectory)
  if (identity === null || identity.formatVersion >= ROLLING_FORMAT) return
  const lock = disk.lock(`${config.dataDirectory}/node.lock`)
  const obstacle = await findObstacle(disk, config, identity, log).finally(() => lock.release())
  if (obstacle === null) return
  throw new JoinRefusedError(
    `${obstacle}, and a rolling upgrade to ${OWN_NAME} must start from ${PREVIOUS_NAME}. The data directory is unchanged. ` +
      `Either stop all nodes and then start them on ${OWN_NAME}, or upgrade all nodes to ${PREVIOUS_NAME} first, one at a time`,
  )
}

/** Describes a running member of an earlier release, or resolves with null if there is none. */
async function findObstacle(disk: Disk, config: NodeConfig, identity: Identity, log: Log): Promise<string | null> {
  const membership = readCommittedMembership(disk, config.dataDirectory)
  if (membership === null) return null
  const { self, state } = membership
  const { hostId, incarnation, clusterName } = identity
  const dialect = { name: recordedDialect(disk, config.dataDirectory), isConfirmed: false }
  const own = { self, clusterId: state.clusterId, hostId, incarnation, dialect, secret: new NodeSecret(disk, config) }
  const network = realNetwork({ ...config, clusterName }, own, new RealClock(), log)
  const asked = [...new Set([...config.seeds, ...state.nodes.map(endpointOf)])]
    .filter((target) => !isOwnAddress(config, target))
    .map((target) => parseEndpoint(target, config.listenPort))
    .map(async ({ address, port }) =>
      obstacleIn(formatEndpoint(address, port), await network.shakeHands(address, port)),
    )
  const obstacles = await Promise.all(asked).finally(() => network.stop())
  return obstacles.find((obstacle) => obstacle !== null) ?? null
}

/** `answer` is the member's handshake, or the reason why there is none. */
function obstacleIn(member: string, answer: PeerHandshake | string): string | null {
  if (typeof answer === "string")
    return isRefusedAsNewer(answer) ? `${member} runs a release before ${PREVIOUS_NAME}` : null
  return answer.version < TRANSPORT_VERSION
    ? `${member} runs ${PREVIOUS_NAME}, but this node has not finished the upgrade to ${PREVIOUS_NAME}`
    : null
}
