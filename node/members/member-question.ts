// A member that starts asks whether it still is one: [ "member?", host id ], answered by
// [ "member", metadata epoch, whether it is, the highest age of its disk that was heard of, whether it was away for too long,
//   whether all other owners are up ].
import { longestAbsenceSeconds } from "../../coordinator/repair/purge-guard.ts"
import type { JoinNetwork } from "../../runtime/network.ts"
import { type ControlMessage, encodeControl } from "../metadata/control-message.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { Absences } from "./absences.ts"
import { askByAddress } from "./ask-by-address.ts"
import type { DiskAge } from "./disk-age.ts"
import type { Heartbeats } from "./heartbeats.ts"

/** What a member needs to answer the question. */
export interface Witness {
  readonly metadata: MetadataService
  readonly heartbeats: Pick<Heartbeats, "isAlive">
  readonly diskAge: Pick<DiskAge, "of">
  readonly absences: Pick<Absences, "secondsOf">
}

/** What a node that starts again knows of itself. */
export interface Returning {
  readonly hostId: string
  readonly epoch: number
  /** Of its disk. */
  readonly age: number
}

export interface NotBack {
  /** It has left the cluster, its disk is an old copy, or deletions that it has missed may be purged. */
  readonly why: "left" | "old" | "away"
  readonly areOthersUp: boolean
}

/**
 * Why the node may not come back, as somebody says who knows more than it. Null: nobody says so.
 * Never rejects.
 */
export async function whyNotBack(network: JoinNetwork, { hostId, epoch, age }: Returning, targets: Iterable<string>, defaultPort: number): Promise<NotBack | null> {
  const question = encodeControl(["member?", hostId])
  const answers = await Promise.all(Array.from(targets, (target) => askByAddress(network, target, defaultPort, question)))
  const said = answers.filter((answer) => typeof answer !== "string" && answer[0] === "member")
  const areOthersUp = said.some((answer) => answer[5] === true)
  if (said.some((answer) => Number(answer[1]) > epoch && answer[2] === false)) return { why: "left", areOthersUp }
  if (said.some((answer) => Number(answer[3] ?? 0) > age)) return { why: "old", areOthersUp }
  // One node alone may have been the one that was cut off.
  return said.filter((answer) => answer[4] === true).length * 2 > said.length ? { why: "away", areOthersUp } : null
}

export function memberAnswer({ metadata, heartbeats, diskAge, absences }: Witness, hostId: unknown): ControlMessage {
  const snapshot = metadata.current()
  const nodes = [...snapshot.nodes.values()]
  const member = nodes.find((node) => node.hostId === hostId)
  if (member === undefined || member.lost !== undefined) return ["member", snapshot.epoch, false, 0]
  const isLate = member.tokens.length > 0 && absences.secondsOf(member.node) > longestAbsenceSeconds(snapshot)
  const areOthersUp = nodes.every((node) => node === member || node.tokens.length === 0 || heartbeats.isAlive(node.node))
  return ["member", snapshot.epoch, true, diskAge.of(member.node), isLate, areOthersUp]
}
