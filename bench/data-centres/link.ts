// The link between two network namespaces: a tap device in each, and vde's wirefilter between them, which delays every
// frame. Unlike netem, that works on any kernel. The devices disappear with the processes that hold them.
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type Centre, CENTRES, NODES, addressOf, until } from "./layout.ts"

const DELAY_MS = 40
/** Ethernet, IPv4, and TCP with timestamps. */
const HEADER_BYTES = 14 + 20 + 32

/** Bytes of Ethernet frames, as centre 1 sees them. */
export interface Traffic {
  readonly sent: number
  /** `sent` without the headers of its frames. */
  readonly sentData: number
  readonly received: number
}

export class Link {
  readonly #pids: Readonly<Record<Centre, number>>
  readonly #directory = mkdtempSync(join(tmpdir(), "belvedere-link-"))
  readonly #processes: ChildProcess[] = []

  /** `pids` has a process in the namespace of each centre. */
  constructor(pids: Readonly<Record<Centre, number>>) {
    this.#pids = pids
  }

  async start(): Promise<void> {
    const hub = join(this.#directory, "hub")
    this.#spawn("vde_switch", "--hub", "--tap", "tap1", "--sock", hub)
    await until("vde_switch has started", () => existsSync(join(hub, "ctl")) && this.#counters("tap1") !== null, 10)
    this.#spawn("wirefilter", "-v", `${hub}:tap://tap2`, "-d", String(DELAY_MS))
    await until("wirefilter has started", () => this.#counters("tap2") !== null, 10)
    this.#ip(1, `link set tap2 netns ${this.#pids[2]}`)
    for (const centre of CENTRES) {
      this.#ip(centre, "link set lo up")
      this.#ip(centre, `link set tap${centre} address 02:00:00:00:00:0${centre} up`)
      for (const node of NODES) this.#ip(centre, `address add ${addressOf(centre, node)}/8 dev tap${centre}`)
    }
    this.setCut(false)
  }

  /** A cut sends all frames to a wrong hardware address, so the receiving kernel drops them and no sender is told. */
  setCut(isCut: boolean): void {
    for (const centre of CENTRES) {
      const other = centre === 1 ? 2 : 1
      const hardware = `02:00:00:00:00:0${isCut ? 9 : other}`
      for (const node of NODES)
        this.#ip(centre, `neighbour replace ${addressOf(other, node)} lladdr ${hardware} dev tap${centre}`)
    }
  }

  traffic(): Traffic {
    return this.#counters("tap1")!
  }

  async stop(): Promise<void> {
    for (const child of this.#processes.toReversed()) if (child.kill()) await once(child, "exit")
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #counters(device: string): Traffic | null {
    const line = new RegExp(`${device}:(.*)`).exec(readFileSync(`/proc/${this.#pids[1]}/net/dev`, "utf8"))
    if (line === null) return null
    const fields = line[1]!.trim().split(/\s+/).map(Number)
    return { received: fields[0]!, sent: fields[8]!, sentData: fields[8]! - HEADER_BYTES * fields[9]! }
  }

  /** Both programs exit when their standard input ends, so they do not outlive the benchmark. */
  #spawn(...command: string[]): void {
    this.#processes.push(spawn("nsenter", [...this.#enter(1), ...command], { stdio: ["pipe", "ignore", "inherit"] }))
  }

  #ip(centre: Centre, command: string): void {
    execFileSync("nsenter", [...this.#enter(centre), "ip", ...command.split(" ")])
  }

  #enter(centre: Centre): string[] {
    return ["--net", "--target", String(this.#pids[centre])]
  }
}
