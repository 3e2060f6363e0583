// The members of the cluster: who they are, and their coming and going.
import type { Command } from "commander"
import { type PrintingAsk, type Parameters, UsageError, run } from "./ask.ts"
import { addReport } from "./report.ts"
import { columns, sizeText } from "./text.ts"

export interface ListedMember {
  readonly hostId: string
  readonly address: string
  readonly dataCenter: string
  readonly rack: string
  readonly tokens: number
  readonly isUp: boolean
  readonly state: string
  readonly owns: number | null
  readonly loadBytes: number | null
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
        const own = (await ask("status", []))["self"]
        await ask("decommission", force ? [["force", ""]] : [])
        while ((await membersOf([])).some(({ hostId }) => hostId === own)) await new Promise((resolve) => setTimeout(resolve, POLL_MS))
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
        while ((await membersOf([])).some(({ hostId, address }) => hostId === host || address === host)) await new Promise((resolve) => setTimeout(resolve, POLL_MS))
      }),
    )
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
