// The exchange of hellos (hello.ts) by address, for nodes that have no link. Members do not dial a node that was removed,
// and refuse links from a process that counts fewer starts than an earlier one, as an old copy does.
//
//   question  [ "member?", host id, hello ]
//   answer    [ "member", metadata epoch, whether the asker is a member, the highest age heard of its disk,
//               whether it was absent for too long, whether all other owners are up, hello ]
//
// Older releases send no hello, and go by the other fields.
import type { JoinNetwork } from "../../runtime/network.ts"
import { type ControlMessage, encodeControl } from "../metadata/control-message.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { Admission } from "./admission.ts"
import { askByAddress } from "./ask-by-address.ts"
import type { DiskAge } from "./disk-age.ts"
import type { Heartbeats } from "./heartbeats.ts"
import { type Hello, type Staleness, answerTo, parseHello } from "./hello.ts"
import type { PeerAges } from "./peer-ages.ts"
import type { PeerJudge } from "./peer-judge.ts"

/** What a member needs to ask and to answer. */
export interface Witness {
  readonly metadata: MetadataService
  readonly heartbeats: Pick<Heartbeats, "isAlive">
  readonly peerAges: PeerAges
  readonly peerJudge: PeerJudge
  ownHello(): Hello
}

export interface MemberAsker extends Witness {
  readonly network: JoinNetwork
  readonly admission: Admission
  readonly diskAge: DiskAge
  readonly config: { readonly listenPort: number }
}

/** Asks one node, and hands its verdict to the admission. Never rejects. */
export async function askWhetherMember(asker: MemberAsker, target: string): Promise<void> {
  const { network, admission, peerJudge, diskAge, config } = asker
  const own = asker.ownHello()
  const question = encodeControl(["member?", own.hostId, JSON.stringify(own)])
  const answer = await askByAddress(network, target, config.listenPort, question)
  if (typeof answer === "string" || answer[0] !== "member") return
  const hello = parseHello(answer[6])
  if (hello?.hostId === own.hostId) return
  if (hello !== null) return admission.heard(hello, hello.verdict === undefined ? null : peerJudge.judge(hello))
  const why = olderVerdict(answer, own, diskAge)
  if (why === null) return
  admission.accuse({ why, by: target, run: diskAge.run.id, areOthersUp: answer[5] === true })
}

/** By the answer of an older release. */
function olderVerdict(
  [, epoch, isMember, age = 0, isLate]: ControlMessage,
  own: Hello,
  diskAge: DiskAge,
): Staleness | null {
  if (isMember === false) return Number(epoch) > own.history.epoch ? "left" : null
  if (own.isKept) return null
  if (Number(age) > diskAge.own) return "old"
  // Such a release also counts the time in which it was cut off itself. A node that was in service was not absent.
  return isLate === true && own.servedSeconds === 0 ? "away" : null
}

export function memberAnswer(witness: Witness, hostId: unknown, helloText?: unknown): ControlMessage {
  const { metadata, heartbeats, peerAges, peerJudge } = witness
  const asked = parseHello(helloText)
  const hello = asked === null ? null : JSON.stringify(answerTo(asked, witness.ownHello(), peerJudge.judge(asked)))
  const { epoch, nodes } = metadata.state()
  const member = nodes.find((node) => node.hostId === hostId)
  if (member === undefined || member.lost !== undefined) return ["member", epoch, false, 0, false, false, hello]
  const areOthersUp = nodes.every(
    (node) => node === member || node.tokens.length === 0 || heartbeats.isAlive(node.node),
  )
  return [
    "member",
    epoch,
    true,
    peerAges.heardOf(member.node)?.age ?? 0,
    peerJudge.isAway(member.node),
    areOthersUp,
    hello,
  ]
}
