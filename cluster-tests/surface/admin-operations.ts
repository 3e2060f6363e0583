// Lists the verbs of POST /operations and the fields of their responses, for the public surface test. The responses
// come from a simulated cluster, so that the same optional fields appear in every run.
import { OPERATIONS } from "../../node/admin/operations.ts"
import { CONTROLS, runControl } from "../../node/admin/controls.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import { fieldLines } from "./json-fields.ts"

const TABLE = { keyspace: "ks", table: "t" }
const VIEW = { view: "ks.by_v" }

/** The verbs to call and their parameters, in call order. */
const CALLS: readonly (readonly [verbs: string, parameters: Record<string, string>])[] = [
  ["flush compact cleanup tablestats tablehistograms garbagecollect upgradesstables", TABLE],
  ["statusautocompaction getcompactionthreshold", TABLE],
  ["getendpoints getsstables", { ...TABLE, key: "1" }],
  ["snapshot", { keyspace: "ks", tag: "s" }],
  ["listsnapshots listloads", {}],
  ["import", { ...TABLE, snapshot: "s" }],
  ["clearsnapshot", { tag: "s" }],
  ["describering status ring repair", { keyspace: "ks" }],
  ["viewbuildstatus", { keyspace: "ks", view: "by_v" }],
  ["viewverify viewrepair viewstatus", VIEW],
  ["gettimeout", { type: "read" }],
  ["viewjobs describecluster gossipinfo failuredetector proxyhistograms version info tpstats clientstats", {}],
  ["statusbinary gettraceprobability voters moveprogress netstats compactionstats compactionhistory", {}],
  [
    "getcompactionthroughput getlogginglevels statusgossip statushandoff listpendinghints getbatchlogreplaythrottle",
    {},
  ],
]

export async function operationLines(): Promise<string[]> {
  const { cluster } = await startOperated()
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)",
  )
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  await cluster.sleep(10_000)
  const lines = Object.keys({ ...OPERATIONS, ...CONTROLS }).map((verb) => `route POST /operations/${verb}`)
  for (const [verbs, parameters] of CALLS) {
    for (const verb of verbs.split(" ")) {
      const response =
        verb in OPERATIONS
          ? await operate(cluster, 1, verb, parameters)
          : await cluster.wait(
              runControl(cluster.node(1).parts, verb, new URLSearchParams(parameters), Buffer.alloc(0)),
            )
      lines.push(...fieldLines(`route POST /operations/${verb}`, JSON.parse(JSON.stringify(response))))
    }
  }
  return lines
}
