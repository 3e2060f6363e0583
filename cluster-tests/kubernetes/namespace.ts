// A namespace of the temporary cluster that .ci/kubernetes starts, and the commands that tests run in it.
import { execFile } from "node:child_process"
import { chmodSync, mkdtempSync } from "node:fs"
import { basename, join } from "node:path"
import { promisify } from "node:util"
import { expect, vi } from "vitest"
import type { MemberStatus } from "../../node/admin/member-operations.ts"

export const STATE = process.env["KUBERNETES_STATE"] ?? ""
// The tests delete volumes, so they must never reach the cluster of a developer's own kubeconfig.
if (process.env["KUBECONFIG"] !== `${STATE}/kubeconfig`) throw new Error("Run these tests through .ci/kubernetes")

export const DOCKER_DIRECTORY = join(import.meta.dirname, "../../docker")
export const IMAGE = { repository: "localhost/belvedere-kubernetes", tag: "node" }
/** The address at which pods reach servers that a test starts. */
export const TEST_HOST = "10.200.0.1"

/** Runs a program outside the checkout, and returns its output. A string is split at blanks. */
export async function run(command: string | readonly string[], input?: string): Promise<string> {
  const [program = "", ...args] = typeof command === "string" ? command.split(" ") : command
  const running = promisify(execFile)(program, args, { cwd: STATE, maxBuffer: 2 ** 26 })
  running.child.stdin?.end(input)
  return (await running).stdout.trim()
}

/** Holds one StatefulSet named belvedere. */
export class Namespace {
  readonly name: string

  constructor(prefix: string) {
    this.name = `${prefix}-${process.pid}`
  }

  kubectl(words: string, ...args: string[]): Promise<string> {
    return run(["kubectl", "-n", this.name, ...words.split(" "), ...args])
  }

  field(object: string, path: string): Promise<string> {
    return this.kubectl(`get ${object} -o`, `jsonpath={${path}}`)
  }

  async apply(manifest: string): Promise<void> {
    await run(`kubectl -n ${this.name} apply -f -`, manifest)
  }

  /** Provides an empty local volume for the next claim of each pod. Pod N gets its volume on machine N % 3 + 1. */
  async addVolumes(...ordinals: number[]): Promise<void> {
    for (const ordinal of ordinals) {
      const path = mkdtempSync(join(STATE, "volume-"))
      chmodSync(path, 0o755)
      const machine = { key: "kubernetes.io/hostname", operator: "In", values: [`machine-${(ordinal % 3) + 1}`] }
      const spec = {
        capacity: { storage: "10Gi" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        claimRef: { namespace: this.name, name: `data-belvedere-${ordinal}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [machine] }] } },
      }
      const metadata = { name: basename(path).toLowerCase() }
      await this.apply(JSON.stringify({ apiVersion: "v1", kind: "PersistentVolume", metadata, spec }))
    }
  }

  /** Recreates the pods with empty volumes. */
  async loseVolumes(...ordinals: number[]): Promise<void> {
    await this.addVolumes(...ordinals)
    await this.kubectl("delete pvc --wait=false", ...ordinals.map((ordinal) => `data-belvedere-${ordinal}`))
    await this.kubectl("delete pod", ...ordinals.map((ordinal) => `belvedere-${ordinal}`))
  }

  /** Waits until the pod logs `situation`, and returns the command that it recommends. */
  async advice(pod: string, situation: string): Promise<string> {
    const pattern = new RegExp(`${situation}.* run: (.*)`)
    await expect.poll(() => this.kubectl(`logs ${pod}`)).toMatch(pattern)
    return pattern.exec(await this.kubectl(`logs ${pod}`))?.[1] ?? ""
  }

  async members(pod = "belvedere-0"): Promise<MemberStatus[]> {
    const text = await this.kubectl(`exec ${pod} -- nodetool status --format json`)
    return (JSON.parse(text) as { members: MemberStatus[] }).members.sort((a, b) => a.rack.localeCompare(b.rack))
  }

  /** Waits until `count` pods are ready, and are the only members. Returns the members, ordered by rack. */
  untilHealthy(count: number): Promise<MemberStatus[]> {
    const check = async (): Promise<MemberStatus[]> => {
      const ready = await this.field("pods -l !job-name", '.items[*].status.conditions[?(@.type=="Ready")].status')
      expect(ready.split(" ")).toEqual(Array(count).fill("True"))
      const members = await this.members()
      expect(members).toMatchObject(Array.from({ length: count }, () => ({ isUp: true, state: "normal" })))
      return members
    }
    return vi.waitFor(check, { timeout: 300_000, interval: 2000 })
  }

  async printState(): Promise<void> {
    console.log(await this.kubectl("get pods,pvc -o wide"))
    console.log(await this.kubectl("get events --field-selector type=Warning"))
    for (const pod of (await this.kubectl("get pods -o name")).split("\n"))
      console.log(pod, await this.kubectl(`logs --tail 30 ${pod}`).catch(String))
  }
}
