// Draws admin verbs from the node's own tables. A new verb is drawn at once, and the test fails until it has the
// parameters with which it succeeds, or is listed here with a reason.
import { CONTROLS } from "../../../node/admin/controls.ts"
import { OPERATIONS } from "../../../node/admin/operations.ts"
import { resultWithin } from "../../../runtime/clock.ts"
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { write } from "./clients.ts"
import { TABLES, noteRepair } from "./rows.ts"
import type { Site } from "./site.ts"
import { GRACE_SECONDS } from "./statements.ts"

export const EXEMPT_VERBS: Record<string, string> = {
  "drain removenode assassinate decommission repairprogress": "Other steps send them, and keep track of their effect.",
  "import endload backuphold backupdrain backupsnapshot backuprelease backupcheck backupread":
    "snapshots.ts and backups.ts send them.",
  "restorerows loadprogress restoretables restorepart restorepartviews restorerest": "The restore command sends them.",
  "loadbegin loadend": "They load Cassandra's files, through the same code as a restore.",
  "move forcerecovery abortmovement":
    "The operator workload draws them, with its model of lost majorities and movements.",
  "abortbootstrap abortdecommission abortmove abortremovenode abortreplication abortrebuild":
    "They are forms of abortmovement, or only stop a stream.",
  "operations canceloperation": "They need running work, which operations/operation-list.slow.test.ts provides.",
  setvoterdatacenter: "It needs several data centres, which centres/voters.slow.test.ts provides.",
  join: "It needs a node that was started outside the ring.",
  "setactivitylog enableauditlog disableauditlog getlogginglevels setlogginglevel":
    "They concern only the logs of a real process.",
  "listcidrgroups updatecidrgroup dropcidrgroup getcidrgroupsofip disablelogins resetsuperuser":
    "They concern only logins.",
}

export const ALL_VERBS = Object.keys({ ...OPERATIONS, ...CONTROLS })
export const DRAWN_VERBS = ALL_VERBS.filter((verb) => !Object.keys(EXEMPT_VERBS).join(" ").split(" ").includes(verb))

const PARAMETERS: Record<string, Record<string, string>> = {
  viewbuildstatus: { view: "by_g" },
  settraceprobability: { probability: "0" },
  settimeout: { timeout: "4000" },
  stop: { type: "COMPACTION" },
  setcompactionthreshold: { minthreshold: "2", maxthreshold: "4" },
  rebuild_index: { table: "wide", index: "wide_g" },
  toppartitions: { duration: "10" },
}
const USUAL = { keyspace: "ks", key: "1", view: "ks.by_g", tag: "drawn", type: "read", value: "16", rate: "100" }
const OPPOSITES: Record<string, string> = {
  disablebinary: "enablebinary",
  disablegossip: "enablegossip",
  pausehandoff: "resumehandoff",
  viewpause: "viewresume",
}
const JOB_VERBS = /^view(pause|resume|rate|cancel|progress)$/

export async function sendVerb(site: Site, machine: Machine, verb: string): Promise<void> {
  const parameters: Record<string, string> = { ...USUAL, table: site.pick(TABLES), ...PARAMETERS[verb] }
  site.note(`nodetool ${verb} on ${machine.name} (${parameters["table"]})`)
  if (JOB_VERBS.test(verb))
    parameters["job"] = String((await site.nodetool(machine, "viewverify", { ...USUAL, rate: "2" }))["job"])
  const opposite = OPPOSITES[verb]
  const sent = site.nodetool(machine, verb, parameters)
  // A long command continues beside the next steps.
  if (opposite === undefined) return void (await resultWithin(site.clock, 1000, sent, null))
  await sent
  await write(site, true)
  await site.nodetool(machine, opposite, parameters)
  await site.until(() => site.fleet.cluster.isStable)
}

export async function anyVerbs(site: Site): Promise<void> {
  for (let left = 4; left > 0; left--) await site.refusal(sendVerb(site, site.anyNode(), site.pick(DRAWN_VERBS)))
}

/** Sends the verb to each node with a chance of two in three. */
export async function onSomeNodes(site: Site, verb: string): Promise<void> {
  const chosen = site.fleet.serving.filter(() => !site.oneIn(3))
  site.note(`nodetool ${verb} on ${chosen.map(({ name }) => name).join(", ")}`)
  await Promise.all(chosen.map((machine) => site.refusal(site.nodetool(machine, verb, { keyspace: "ks" }))))
}

/** Lets the tombstones expire and repairs, so that some replicas purge them and the others do not. */
export async function age(site: Site): Promise<void> {
  const jump = async (seconds: number): Promise<void> => {
    site.fleet.cluster.simulation.scheduler.jump(seconds * 1e6)
    await site.clock.sleep(700)
    await site.until(() => site.fleet.cluster.isStable, 5000)
  }
  site.note("gc_grace_seconds pass")
  await jump(GRACE_SECONDS + 1000)
  const parameters = { keyspace: "ks", "primary-range": "", ...(site.oneIn(2) && { full: "" }) }
  const repairs = site.fleet.machines.map((machine) => site.refusal(repair(site, machine, parameters)))
  if ((await Promise.all(repairs)).every((refusal) => refusal === null) && site.harmed.size === 0) noteRepair(site.rows)
  await site.clock.sleep(500)
  await onSomeNodes(site, "compact")
  await jump(1000)
}

export async function repair(site: Site, machine: Machine, parameters: Record<string, string>): Promise<void> {
  const command = String((await site.nodetool(machine, "repair", parameters))["command"])
  for (let polls = 0; polls < 100; polls++) {
    const { state } = await site.nodetool(machine, "repairprogress", { command })
    if (state === "completed") return
    if (state !== "running") throw new Error(`the repair is ${String(state)}`)
    await site.clock.sleep(100)
  }
  throw new Error("the repair is still running")
}
