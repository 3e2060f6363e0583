// `nodetool voters` and `nodetool setvoterdatacenter`: where the voters of the metadata log are, and the operator's choice of
// the data centre that holds most of them (raft/choose-voters.ts).
import { isUpgradedTo } from "../../coordinator/cluster/release.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { MIN_CENTRE_NODES } from "../raft/choose-voters.ts"
import { type MemberParts, votersOf } from "./member-operations.ts"
import { OperationError, UsageError } from "./operation-error.ts"

/** The response to `voters`. Serialized as JSON; property names are part of the format. */
export type VoterReport = {
  readonly voters: readonly (string | null)[]
  readonly members: readonly Voter[]
  /** The data centre that has more than half of the voters, if one has. */
  readonly majorityDataCenter: string | null
  readonly chosenDataCenter: string | null
}

interface Voter {
  readonly endpoint: string
  readonly dataCenter: string
  readonly rack: string
  readonly isUp: boolean
}

export function voterReport(parts: MemberParts): VoterReport {
  const { nodes, voterCentre = null } = parts.metadata.current()
  const voters = parts.voters()
  const members = [...nodes.values()]
    .filter(({ node }) => voters.includes(node))
    .map(({ node, listenAddress, listenPort, dataCenter, rack }) => ({
      endpoint: formatEndpoint(listenAddress, listenPort),
      dataCenter,
      rack,
      isUp: node === parts.self || parts.isAlive(node),
    }))
  const [majorityDataCenter = null] =
    [...Map.groupBy(members, ({ dataCenter }) => dataCenter)].find(([, own]) => 2 * own.length > voters.length) ?? []
  return { voters: votersOf(parts), members, majorityDataCenter, chosenDataCenter: voterCentre }
}

/** Resolves once the choice is in the log. The leader then moves the votes one at a time. */
export async function setVoterCentre({ metadata }: MemberParts, parameters: URLSearchParams): Promise<void> {
  const dataCenter = parameters.get("datacenter")
  if ((dataCenter !== null) === parameters.has("clear")) throw new UsageError("name either a data centre or --clear")
  await metadata.catchUpToLatest()
  const snapshot = metadata.current()
  if (!isUpgradedTo("0.10.0", snapshot)) {
    const obstacle = metadata.upgradeObstacle() ?? "the upgrade is about to be recorded, so try again"
    throw new OperationError(`Choosing the voters' data centre requires every node to be upgraded: ${obstacle}`)
  }
  if (dataCenter !== null) {
    const members = [...snapshot.nodes.values()]
    const names = [...new Set(members.map((member) => member.dataCenter))].sort()
    if (!names.includes(dataCenter))
      throw new OperationError(`Unknown data centre '${dataCenter}'. The cluster has ${names.join(", ")}`)
    const owners = members.filter(
      (member) => member.dataCenter === dataCenter && member.tokens.length > 0 && member.lost === undefined,
    )
    if (owners.length < MIN_CENTRE_NODES)
      throw new OperationError(
        `Data centre ${dataCenter} needs at least ${MIN_CENTRE_NODES} nodes with tokens to hold most voters, and has ${owners.length}`,
      )
  }
  await metadata.propose({ kind: "voterCentre", dataCenter })
}
