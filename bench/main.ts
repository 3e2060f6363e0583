// `npm run bench -- NAME [options]` runs one benchmark and prints its results. Each benchmark documents its options at
// the top of its file. Benchmarks are imported on demand, so that the native modules of one do not count towards the
// memory of another.
const workloads: Readonly<Record<string, (args: readonly string[]) => Promise<unknown>>> = {
  ailing: async (args) => (await import("./ailing.ts")).benchAiling(args),
  beside: async (args) => (await import("./beside.ts")).benchBeside(args),
  bulk: async (args) => (await import("./bulk.ts")).benchBulk(args),
  cluster: async (args) => (await import("./cluster.ts")).benchCluster(args),
  copy: async (args) => (await import("./copy.ts")).benchCopy(args),
  "data-centres": async (args) => (await import("./data-centres.ts")).benchDataCentres(args),
  deletion: async (args) => (await import("./deletion.ts")).benchDeletion(args),
  "expiring-rows": async (args) => (await import("./expiring-rows.ts")).benchExpiringRows(args),
  "full-node": async (args) => (await import("./full-node.ts")).benchFullNode(args),
  growth: async (args) => (await import("./growth.ts")).benchGrowth(args),
  import: async (args) => (await import("./import.ts")).benchImport(args),
  join: async (args) => (await import("./join.ts")).benchJoin(args),
  "current-reads": async (args) => (await import("./current-reads.ts")).benchCurrentReads(args),
  "key-reads": async (args) => (await import("./key-reads.ts")).benchKeyReads(args),
  large: async (args) => (await import("./large.ts")).benchLarge(args),
  machines: async (args) => (await import("./machines.ts")).benchMachines(args),
  manual: async (args) => (await import("./manual.ts")).benchManual(args),
  "many-files": async (args) => (await import("./many-files.ts")).benchManyFiles(args),
  membership: async (args) => (await import("./membership.ts")).benchMembership(args),
  nexmark: async (args) => (await import("./nexmark.ts")).benchNexmark(args),
  node: async (args) => (await import("./node.ts")).benchNode(args),
  "old-tables": async (args) => (await import("./old-tables.ts")).benchOldTables(args),
  operators: async (args) => (await import("./operators.ts")).benchOperators(args),
  overload: async (args) => (await import("./overload.ts")).benchOverload(args),
  peers: async (args) => (await import("./peers.ts")).benchPeers(args),
  protocol: async () => (await import("./protocol.ts")).benchProtocol(),
  reads: async (args) => (await import("./reads.ts")).benchReads(args),
  regroup: async (args) => (await import("./regroup.ts")).benchRegroup(args),
  repair: async (args) => (await import("./repair.ts")).benchRepair(args),
  replicated: async (args) => (await import("./replicated.ts")).benchReplicated(args),
  security: async (args) => (await import("./security.ts")).benchSecurity(args),
  restart: async (args) => (await import("./restart.ts")).benchRestart(args),
  restore: async (args) => (await import("./restore.ts")).benchRestore(args),
  rollups: async (args) => (await import("./rollups.ts")).benchRollups(args),
  scale: async (args) => (await import("./scale.ts")).benchScale(args),
  scrub: async (args) => (await import("./scrub.ts")).benchScrub(args),
  simulator: async () => (await import("./simulator.ts")).benchSimulator(),
  "slow-disk": async (args) => (await import("./slow-disk.ts")).benchSlowDisk(args),
  soak: async (args) => (await import("./soak.ts")).benchSoak(args),
  start: async (args) => (await import("./start.ts")).benchStart(args),
  storage: async (args) => (await import("./storage.ts")).benchStorage(args),
  subscriptions: async (args) => (await import("./subscriptions.ts")).benchSubscriptions(args),
  "three-nodes": async (args) => (await import("./three-nodes.ts")).benchThreeNodes(args),
  transactions: async (args) => (await import("./transactions.ts")).benchTransactions(args),
  vectors: async (args) => (await import("./vectors.ts")).benchVectors(args),
  "view-costs": async (args) => (await import("./view-costs.ts")).benchViewCosts(args),
  views: async (args) => (await import("./views.ts")).benchViews(args),
}

const [name = "", ...args] = process.argv.slice(2)
const workload = workloads[name]
if (workload === undefined) {
  console.error(`usage: npm run bench -- NAME [options]\nworkloads: ${Object.keys(workloads).join(", ")}`)
  process.exitCode = 2
} else {
  await workload(args)
}
