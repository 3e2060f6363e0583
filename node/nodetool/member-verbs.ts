// The members of the cluster: who they are, and their coming and going.
import type { Command } from "commander"
import { type PrintingAsk, type Parameters, UsageError, run } from "./ask.ts"
import { addReport } from "./report.ts"
import { columns, sizeText } from "./text.ts"

export interface ListedMember {
  readonly hostId: string
  readonly address: string
  readonly port: number
  readonly dataCenter: string
  readonly rack: string
  readonly tokens: number
  readonly isUp: boolean
  readonly state: string
  readonly owns: number | null
  readonly loadBytes: number | null
}

interface MoveProgress {
  readonly members: readonly ListedMember[]
  /** Host id and tokens of the node that is asked. */
  readonly self: string
  readonly tokens: readonly string[]
  readonly blockers: readonly string[]
}

const POLL_MS = 500

export function addMemberVerbs(tool: Command, ask: PrintingAsk): void {
  const membersOf = async (parameters: Parameters): Promise<readonly ListedMember[]> => ((await ask("status", parameters)) as unknown as { members: readonly ListedMember[] }).members
  addReport<{ members: readonly ListedMember[] }>(tool, ask, {
    name: "status [keyspace]", description: "list the nodes of the cluster: up or down, and their state", options: [["-r, --resolve-ip", "accepted; addresses are printed"]],
    parameters: ([keyspace]) => (keyspace === undefined ? [] : [["keyspace", keyspace]]),
  }, ({ members }) => statusText(members))
  tool
    .command("decommission")
    .description("hand over what this node has to the others, and leave the cluster")
    .option("-f, --force", "also when fewer nodes stay than a keyspace has replicas", false)
    .action(({ force }: { force: boolean }) =>
      run(async () => {
        await ask("decommission", force ? [["force", ""]] : [])
        await followOwn(ask, ({ members, self }) => !members.some(({ hostId }) => hostId === self))
      }),
    )
  tool
    .command("removenode <host>")
    .description("remove a dead node by its host id; others copy what it had. `removenode status` prints whose removal goes on")
    .action((host: string) =>
      run(async () => {
        if (host === "force") throw new UsageError("a removal cannot be forced: assassinate forgets a node without copying anything")
        if (host === "status") {
          const removed = (await membersOf([])).find(({ state, isUp }) => state === "leaving" && !isUp)
          return ask.print(`RemovalStatus: ${removed === undefined ? "No token removals in process." : `Removing node ${removed.hostId}.`}\n`)
        }
        await ask("removenode", [["host", host]])
        await follow(ask, ({ members }) => !members.some(({ hostId, address, port }) => [hostId, address, `${address}:${port}`].includes(host)))
      }),
    )
  tool
    .command("move <token>")
    .description("move a node that has one token to another one")
    .action((text: string) =>
      run(async () => {
        const { token } = await ask("move", [["token", text]])
        await followOwn(ask, ({ tokens }) => tokens[0] === token)
      }),
    )
  tool
    .command("join")
    .description("let a node that was started with --no-join-ring take its part of the ring")
    .action(() =>
      run(async () => {
        await ask("join", [])
        await followOwn(ask, ({ tokens }) => tokens.length > 0)
      }),
    )
}

/** Waits for a move, and says whom it waits for. The move goes on when nodetool is ended. */
async function follow(ask: PrintingAsk, isDone: (progress: MoveProgress) => boolean): Promise<void> {
  for (let told = ""; ; await new Promise((resolve) => setTimeout(resolve, POLL_MS))) {
    const progress = (await ask("moveprogress", [])) as unknown as MoveProgress
    if (isDone(progress)) return
    const blockers = progress.blockers.join(", ")
    if (blockers !== told && blockers !== "") ask.print(`Waiting for nodes that are down: ${blockers}. Start, remove or replace them.\n`)
    told = blockers
  }
}

function followOwn(ask: PrintingAsk, isDone: (progress: MoveProgress) => boolean): Promise<void> {
  return follow(ask, (progress) => {
    if (isDone(progress)) return true
    if (progress.members.find(({ hostId }) => hostId === progress.self)?.state !== "normal") return false
    throw new Error("The move was given up, since a dead node is being removed or replaced: try again after that")
  })
}

export function loadText({ loadBytes }: ListedMember): string {
  return loadBytes === null ? "?" : sizeText(loadBytes)
}
export function ownsText({ owns }: ListedMember, digits: number): string {
  return owns === null ? "?" : `${(100 * owns).toFixed(digits)}%`
}

function statusText(members: readonly ListedMember[]): string {
  const centers = [...new Set(members.map(({ dataCenter }) => dataCenter))].sort()
  return centers.map((center) => {
    const title = `Datacenter: ${center}`
    const rows = members.filter(({ dataCenter }) => dataCenter === center).map((member) => [
      `${member.isUp ? "U" : "D"}${member.state.slice(0, 1).toUpperCase()}`, member.address, loadText(member), String(member.tokens), ownsText(member, 1), member.hostId, member.rack,
    ])
    const header = ["--", "Address", "Load", "Tokens", "Owns (effective)", "Host ID", "Rack"]
    return `${title}\n${"=".repeat(title.length)}\nStatus=Up/Down\n|/ State=Normal/Leaving/Joining/Moving\n${columns([header, ...rows], "  ")}\n`
  }).join("\n") + "\n"
}
