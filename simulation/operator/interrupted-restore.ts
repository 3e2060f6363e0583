// Begins a run of the operator workload (run-operator.ts) with a restore: the cluster is backed up twice, and is replaced
// by a new one. The restore of the later backup is interrupted, the earlier backup must then be refused, and the later one
// is restored again. The model stays as it is, so the new cluster must have every row.
//
// The backups are merged snapshots in memory. The requests are those that cli/backup/restore-backup.ts sends.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { Disk } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"
import { mutationsOf } from "../../storage/snapshot-rows.ts"
import { oneIn, pick } from "./draws.ts"
import { type Machine, SEGMENT_BYTES } from "./fleet.ts"
import type { Operator } from "./operator.ts"

type Request = readonly [verb: string, body: Buffer]

export async function restoreWithInterruptions(operator: Operator): Promise<void> {
  const { world, random } = operator
  const { fleet } = world
  const [earlier, later] = [await backUp(operator, "earlier"), await backUp(operator, "later")]
  world.note("replace the cluster by an empty one")
  for (const machine of fleet.machines) {
    fleet.kill(machine)
    fleet.wipe(machine)
  }
  await fleet.formCluster()
  for (let left = 1 + random.below(2); left > 0; left--) {
    const count = 1 + random.below(later.length - 1)
    world.note(`restore the later backup, up to request ${count} of ${later.length}`)
    await sendAll(operator, later.slice(0, count))
    if (count < later.length - 1 && oneIn(random, 2)) await crashDuring(operator, later[count] as Request)
    const refusal = await send(operator, earlier[0] as Request)
    if (refusal === null) world.fail("a backup is restored into a cluster that has part of another")
  }
  world.note("restore the later backup")
  await sendAll(operator, later)
  await operator.checkSettled()
}

/** Runs the clients for a while, takes a backup, and returns the requests that restore it. */
async function backUp(operator: Operator, tag: string): Promise<Request[]> {
  const { world } = operator
  const { fleet } = world
  await operator.traffic.burst(600)
  await operator.checkSettled()
  world.note(`take the ${tag} backup`)
  await Promise.all(fleet.machines.map((machine) => fleet.operate(machine, "snapshot", { tag, keyspace: "ks" })))
  const parts = fleet.machines.flatMap(({ name, store }) =>
    (store?.operations.listSnapshots() ?? [])
      .filter((info) => info.name === tag)
      .map((info) => ({ info, folder: `${name}/data/snapshots/${tag}/${info.table.id}` })),
  )
  const disks: Pick<Disk, "readFile"> = {
    readFile: (path) =>
      fleet.diskOf(fleet.machines.find(({ name }) => path.startsWith(`${name}/`)) as Machine).readFile(path),
  }
  const { schemaDescriptor: schema, roles } = fleet.snapshot
  const rows: Request[] = []
  for (const table of schema.keyspaces.flatMap(({ tables }) => tables).filter(({ view }) => view === null)) {
    const own = parts.filter(({ info }) => info.table.id === table.id)
    for (const row of mutationsOf(disks, own, resolveTable(table), SEGMENT_BYTES / 4))
      if (row !== null) rows.push(["restorerows", Buffer.from(row.mutation)])
  }
  const nodes = fleet.machines.map(({ hostId }) => ({ hostId }))
  const definitions = Buffer.from(JSON.stringify({ schema, roles, takenAt: tag, nodes, bytes: [] }))
  return [["restoretables", definitions], ...rows, ["restorerest", definitions]]
}

async function crashDuring(operator: Operator, request: Request): Promise<void> {
  const { world, random } = operator
  const [machine, sent] = [pick(random, world.fleet.machines), send(operator, request)]
  await world.sleep(2 * random.float())
  world.note(`  kill ${machine.name}`)
  world.fleet.kill(machine)
  await operator.settle()
  await sent
}

async function sendAll(operator: Operator, requests: readonly Request[]): Promise<void> {
  for (const request of requests) {
    const refusal = await send(operator, request)
    if (refusal !== null) return operator.world.fail(`${request[0]} fails: ${refusal}`)
  }
}

function send({ world: { fleet }, random }: Operator, [verb, body]: Request): Promise<string | null> {
  return fleet.control(pick(random, fleet.serving), verb, {}, body)
}
