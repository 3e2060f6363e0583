// The admin operations on membership and range movements. They are merged into OPERATIONS in operations.ts.
import { suspensionWarnings } from "../support/suspended-compaction.ts"
import { sharedMachineWarnings } from "../../coordinator/cluster/shared-machines.ts"
import { ringTokens } from "./cluster-reports.ts"
import type { ReportParts } from "./report-parts.ts"
import {
  abortBootstrap,
  abortDecommission,
  abortMove,
  abortMovement,
  abortRebuild,
  abortRemoval,
  abortReplication,
} from "./abort-operations.ts"
import {
  type MemberParts,
  assassinate,
  blockersOf,
  companionsOf,
  decommission,
  joinRing,
  membersOf,
  moveToken,
  rebuild,
  removeNode,
} from "./member-operations.ts"
import { failuresOf } from "./move-waits.ts"
import { UsageError } from "./operation-error.ts"
import { setVoterCentre, voterReport } from "./voter-operations.ts"

interface RingParts extends Pick<ReportParts, "system"> {
  readonly members: MemberParts
}

type RingResponse = Readonly<Record<string, unknown>>
type RingOperation = (parts: RingParts, parameters: URLSearchParams) => RingResponse | Promise<RingResponse>

export const RING_OPERATIONS: Readonly<Record<string, RingOperation>> = {
  status: ({ members }, parameters) =>
    Promise.resolve({
      members: membersOf(members, parameters.get("keyspace")),
      self: members.hostId,
      heldTombstones: members.heldTombstones?.() ?? [],
      incomplete: members.incomplete?.() ?? [],
      warnings: [
        ...sharedMachineWarnings(members.metadata.current(), parameters.get("keyspace")),
        ...[...members.metadata.current().schema.keyspaces.values()].flatMap(({ tables }) =>
          [...tables.values()].flatMap(suspensionWarnings),
        ),
        ...(members.ailingWarnings?.() ?? []),
        ...(members.deadDataWarnings?.() ?? []),
      ],
    }),
  voters: ({ members }) => voterReport(members),
  setvoterdatacenter: async ({ members }, parameters) => {
    await setVoterCentre(members, parameters)
    return {}
  },
  ring: ({ members, system }, parameters) => ({
    members: membersOf(members, parameters.get("keyspace")),
    tokens: ringTokens(system),
  }),
  decommission: async ({ members }, parameters) => {
    const companions = companionsOf(members, parameters.get("hosts")?.split(",") ?? [], parameters.has("machine"))
    await decommission(members, parameters.has("force"), companions)
    return {}
  },
  removenode: async ({ members }, parameters) => ({
    hostIds: await removeNode(members, parameters.get("host") ?? "", {
      isMachine: parameters.has("machine"),
      acceptsLoss: parameters.has("accept-loss"),
    }),
  }),
  assassinate: async ({ members }, parameters) => {
    await assassinate(members, parameters.get("address") ?? "")
    return {}
  },
  rebuild: async ({ members }, parameters) => {
    await rebuild(members, parameters.get("datacenter"), parameters.get("keyspace"))
    return {}
  },
  move: async ({ members }, parameters) => ({ token: await moveToken(members, parameters.get("token") ?? "") }),
  join: async ({ members }) => {
    await joinRing(members)
    return {}
  },
  abortmovement: async ({ members }) => ({ aborted: await abortMovement(members) }),
  abortbootstrap: async ({ members }, parameters) => ({
    aborted: await abortBootstrap(members, nodeNamed(parameters)),
  }),
  abortdecommission: async ({ members }, parameters) => ({
    aborted: await abortDecommission(members, nodeNamed(parameters)),
  }),
  abortmove: async ({ members }, parameters) => ({ aborted: await abortMove(members, nodeNamed(parameters)) }),
  abortremovenode: async ({ members }, parameters) => ({ aborted: await abortRemoval(members, nodeNamed(parameters)) }),
  abortreplication: async ({ members }) => ({ aborted: await abortReplication(members) }),
  abortrebuild: ({ members }, parameters) => ({ aborted: abortRebuild(members, parameters.has("if-running")) }),
  moveprogress: ({ members }) => ({
    members: membersOf(members, null),
    self: members.hostId,
    tokens: members.metadata.current().nodes.get(members.self)?.tokens ?? [],
    ...blockersOf(members),
    failures: failuresOf(members),
    removing: [...members.metadata.current().nodes.values()]
      .filter(({ lost }) => lost === "remove")
      .map(({ hostId }) => hostId),
  }),
  drain: async ({ members }) => ({ isNew: await members.drain() }),
  netstats: ({ members }) =>
    Promise.resolve({
      mode: members.mode(),
      copies: members.mover.copies,
      failures: failuresOf(members),
      ...blockersOf(members),
    }),
}

function nodeNamed(parameters: URLSearchParams): string | null {
  const [name, other] = ["node", "ip"].flatMap((key) => parameters.getAll(key))
  if (other !== undefined) throw new UsageError("Only one of --node or --ip need to be set")
  return name ?? null
}
