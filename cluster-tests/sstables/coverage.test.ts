// The proof that the files are complete, and the notes on what is skipped. The recording has what Cassandra and Medusa
// wrote for a cluster with one node in dc1 and two in dc2. Each of those two has the only replica of half of shop.t.
import { expect, test } from "vitest"
import { planOf } from "./offline.ts"
import { type Files, asDataDirectory, plus, recording, renamed, treeOf, without } from "./recordings.ts"

const { files } = recording("clusters")
const below = (folder: string): Files => renamed(without(files, new RegExp(`^(?!${folder}/)`)), `${folder}/`, "")
const [nodes, medusa] = [below("nodes"), below("medusa-two-data-centres/prod")]
const gapsOf = (content: Files): readonly string[] => planOf(treeOf(content)).coverage.gaps

const NODE3_MISSING = "the node 127.0.0.3 in dc2 has no files here, or they lack system.local"
const TABLE_MISSING = "the node 127.0.0.3 in dc2 has no folder that is known to be whole for shop.t"
const HALF = "50 % of the ring has no proved replica of shop.t"
const TABLE = "shop/t-624276c0056711f2aa73c30647aa3069"

test.each<[string, Files]>([
  ["all snapshots", nodes],
  ["all data directories", asDataDirectory(nodes)],
  ["the snapshots of the nodes that have replicas", without(nodes, /^node1/)],
  ["nodes with several disks", renamed(renamed(nodes, /^node\d(?=\/shop)/, "$&/b"), /^node\d(?=\/system)/, "$&/a")],
  ["snapshots beside a script", plus(nodes, { "schema.cql": "CREATE TYPE shop.u (a int);" })],
  ["snapshots of which one lists the peers", without(nodes, /^node[23]\/system\/peers/)],
])("%s are complete", (_, content) => {
  expect(planOf(treeOf(content)).coverage).toEqual({ nodes: 2, gaps: [] })
})

test.each<[string, Files, unknown[]]>([
  ["a missing node", without(nodes, /^node3/), [NODE3_MISSING, HALF]],
  [
    "a node that was copied twice",
    new Map([...without(nodes, /^node3/), ...renamed(without(nodes, /^node[13]/), "node2", "node3")]),
    [NODE3_MISSING, HALF],
  ],
  ["a node that does not identify itself", without(nodes, /^node3\/system\//), [NODE3_MISSING, HALF]],
  ["a node without the table", without(nodes, /^node3\/shop/), [TABLE_MISSING, HALF]],
  ["a data directory without the table", asDataDirectory(without(nodes, /^node3\/shop/)), [TABLE_MISSING, HALF]],
  ["a snapshot without its manifest", without(nodes, /^node3\/shop.*manifest/), [TABLE_MISSING, HALF]],
  [
    "an earlier table in place of the current one",
    renamed(without(nodes, /^node3\/shop.*cql/), /(?<=^node3\/shop\/t-)\w+/, "0".repeat(32)),
    [TABLE_MISSING, HALF],
  ],
  [
    "a table that only the schema knows",
    without(nodes, /\/shop\//),
    [TABLE_MISSING.replace(".3", ".2"), TABLE_MISSING, HALF.replace("50", "100")],
  ],
  [
    "unknown replication",
    without(nodes, /^node3|system_schema/),
    [NODE3_MISSING, expect.stringContaining("do not list the tables of shop")],
  ],
  [
    "a data directory with an archive of a table",
    plus(asDataDirectory(without(nodes, /^node3\/shop/)), { [`node3/${TABLE}/all.tar`]: "" }),
    [TABLE_MISSING, HALF],
  ],
  [
    "snapshots of one keyspace",
    without(nodes, /\/system/),
    [expect.stringContaining("do not list the source's nodes")],
  ],
  ["no list of peers", without(nodes, /\/peers/), [expect.stringContaining("do not list the source's nodes")]],
  [
    "a damaged list of peers",
    without(nodes, /^node2\/system\/peers_v2.*Statistics/),
    [expect.stringMatching(/unreadable: .*node2.*Statistics.db: the file is missing/)],
  ],
])("%s is a gap", (_, content, gaps) => {
  expect(gapsOf(content)).toEqual(expect.arrayContaining(gaps))
  expect(gapsOf(content)).toHaveLength(gaps.length)
})

test("the empty folder of a live table shows that the node has no SSTables of it", () => {
  const tree = treeOf(asDataDirectory(without(nodes, /^node3\/shop/)))
  expect(planOf({ ...tree, folders: [`/in/node3/${TABLE}`] }).coverage.gaps).toEqual([])
})

test("the files of a node that the others do not list are a gap", () => {
  const other = without(recording("schemas-4.1.10").files, /^(?!node1\/system\/)/)
  expect(gapsOf(new Map([...nodes, ...renamed(renamed(other, "node1", "node4"), "/moved/", "/move/")]))).toEqual([
    expect.stringMatching(/127.0.0.77 .* do not list it as a member/),
  ])
})

test("another node's disk does not make up for a missing one", () => {
  const disks = renamed(renamed(nodes, /^node\d/, "$&/a"), /\/a(?=\/shop.*nb-1-)/, "/b")
  expect(gapsOf(disks)).toEqual([])
  expect(() => gapsOf(without(disks, /^node3\/b/))).toThrow(/node3.*nb-1-big-Data.db: the file is missing/)
})

test("a Medusa backup is refused if a node in any token map has not finished it", () => {
  expect(() => gapsOf(medusa)).toThrow(/127.0.0.3\/night\/meta\/manifest.json: the file is missing/)
})

test("a data centre without any Medusa backup is a gap, by the replication, the index or the peers", () => {
  const first = without(medusa, /^127.0.0.2/)
  expect(gapsOf(first)).toEqual([
    "the data centre dc2 has replicas of shop, but no files here",
    HALF.replace("50", "100"),
  ])
  const map = medusa.get("127.0.0.2/night/meta/tokenmap.json")!.toString()
  expect(gapsOf(plus(first, { "index/backup_index/night/tokenmap_127.0.0.2.json": map }))).toContain(NODE3_MISSING)
  const system = renamed(asDataDirectory(without(nodes, /^(?!node1\/system\/)/)), "node1", "127.0.0.1/night/data")
  const manifest = "127.0.0.1/night/meta/manifest.json"
  const objects = Array.from(system, ([path, { length }]) => ({ path, size: length }))
  const sections = [...JSON.parse(first.get(manifest)!.toString()), { objects }]
  expect(gapsOf(plus(new Map([...first, ...system]), { [manifest]: JSON.stringify(sections) }))).toEqual(
    expect.arrayContaining([NODE3_MISSING, HALF.replace("50", "100")]),
  )
})

/** A Medusa backup of these snapshots, whose token maps have neither `dc` nor `rack`. */
function olderMedusa(snapshots: Files, moreSchema = ""): Files {
  const data = renamed(asDataDirectory(snapshots), /^node(\d)/, "127.0.0.$1/night/data")
  const meta = [...Map.groupBy(data, ([path]) => path.split("/")[0])].flatMap(([node, own]) => {
    const recorded = (name: string): string => String(medusa.get(`${node!.replace(".3", ".2")}/night/meta/${name}`))
    const objects = own.map(([path, { length }]) => ({ path, size: length }))
    return [
      [`${node}/night/meta/tokenmap.json`, recorded("tokenmap.json").replaceAll(/,\s*"(dc|rack)":\s*"\w+"/g, "")],
      [`${node}/night/meta/schema.cql`, recorded("schema.cql") + moreSchema],
      [`${node}/night/meta/manifest.json`, JSON.stringify([{ objects }])],
    ]
  })
  return plus(data, Object.fromEntries(meta))
}

test("token maps without data centres show a gap only if one is missing", () => {
  const bare = without(nodes, /\/system\//)
  for (const whole of [nodes, bare, without(nodes, /^node1/), without(bare, /^node1/)])
    expect(gapsOf(olderMedusa(whole))).toEqual([])
  expect(gapsOf(olderMedusa(without(nodes, /^node[23]/)))).toContain(NODE3_MISSING)
  expect(gapsOf(olderMedusa(without(bare, /^node[23]/)))).toEqual([expect.stringContaining("in dc2, but files in 0")])
})

function keyspaceIn(dataCenter: string): string {
  return `CREATE KEYSPACE other WITH replication = {'class': 'NetworkTopologyStrategy', '${dataCenter}': '1'};
    CREATE TABLE other.t (id int PRIMARY KEY);`
}

test("an unnamed data centre's stale files do not stand for the data centre to which their keyspace has moved", () => {
  const bare = without(nodes, /\/system/)
  const stale = renamed(without(bare, /^node[13]/), "node2", "node1")
  const gapsOfShop = (content: Files): readonly string[] =>
    planOf(treeOf(olderMedusa(content, keyspaceIn("dc1"))), { keyspace: ["shop"] }).coverage.gaps
  expect(gapsOfShop(stale)).toEqual([expect.stringContaining("in dc1, dc2, but files in 1")])
  expect(gapsOfShop(new Map([...bare, ...stale]))).toEqual([])
  const index = {
    "index/backup_index/night/tokenmap_127.0.0.2.json": String(
      olderMedusa(bare).get("127.0.0.2/night/meta/tokenmap.json"),
    ),
  }
  expect(gapsOf(plus(olderMedusa(stale), index))).toContain(NODE3_MISSING.replace(" in dc2", ""))
})

test("a keyspace without SSTables is no gap in unnamed data centres", () => {
  const content = olderMedusa(without(nodes, /\/system/), keyspaceIn("dc2"))
  expect(planOf(treeOf(content), { keyspace: ["other"] }).coverage.gaps).toEqual([])
})

test("a Medusa backup keeps the masks that its script lacks", () => {
  const plan = planOf(treeOf(below("medusa-5.0")), { keyspace: ["masked"] })
  expect(plan.elements.find(({ name }) => name === "masked.t")?.text).toContain("MASKED WITH")
  expect(plan.coverage).toEqual({ nodes: 1, gaps: [] })
})

test("every file that is not read is named, or a folder above it", () => {
  const content = plus(without(nodes, /^node3/), {
    "node3.tar.gz": "",
    "node1/commitlog/CommitLog-7-1.log": "",
    "node1/commitlog/deep/CommitLog-7-2.log": "",
    [`node2/${TABLE}/snapshots/move/nb-2-big-Data.db.gz`]: "",
  })
  expect(() => gapsOf(content)).toThrow("nb-2-big-Data.db: the file is missing")
  const stray = plus(without(content, /Data.db.gz/), {
    [`node2/${TABLE}/snapshots/move/rest.zip`]: "",
    [`node2/${TABLE}/snapshots/move/nb-1-big-Filter.db`]: "",
    [`node2/${TABLE}/snapshots/move/.by_name/nb-1-big-Data.db`]: "",
    [`node2/${TABLE}/snapshots/old/nb-1-big-Data.db`]: "",
    [`node2/${TABLE}/backups/nb-1-big-Data.db`]: "",
    [`node2/${TABLE}/nb-1-big-Data.db`]: "",
    "node2/other/t/snapshots/move/nb-1-big-Data.db": "",
  })
  expect(planOf(treeOf(stray), { snapshot: "move", keyspace: ["shop"] }).notes).toEqual([
    "skipped the snapshots that --snapshot does not name: old",
    "skipped the incremental backups of: shop.t",
    "skipped the live files in: node2",
    "skipped the files of indexes, which are built again: shop.by_name",
    "skipped Cassandra's own keyspaces: system, system_schema",
    "skipped the keyspaces that --keyspace does not name: other",
    "skipped files and folders that are not SSTables (archives are not unpacked): " +
      `node3.tar.gz, node1/commitlog/, node2/${TABLE}/snapshots/move/rest.zip`,
  ])
})

test("other Medusa backups are named, and so are files that the manifest does not list", () => {
  const content = plus(below("medusa-5.0/prod"), {
    "127.0.0.1/old/meta/tokenmap.json": "{}",
    [`127.0.0.1/data/${TABLE}/nb-1-big-Data.db`]: "",
    [`127.0.0.1/full/data/${TABLE}/nb-1-big-Data.db`]: "",
    "index/latest_backup/127.0.0.1/backup_name.txt": "full",
  })
  expect(planOf(treeOf(content), { snapshot: "full" }).notes).toEqual([
    "skipped the other backups: old",
    "skipped the files that only other backups list in: 127.0.0.1/data",
    "skipped Cassandra's own keyspaces: system_schema",
    "skipped files and folders that are not SSTables (archives are not unpacked): 127.0.0.1/full/data/shop/",
  ])
})
