// The operation of the operator workload (run-operator.ts) that starts copies of live disks on other machines, as for a
// staging cluster but without `belvedere separate-copy`. The copies must be refused, and the cluster must not notice.
import { copyDirectory, restoreDirectory } from "./disk-copy.ts"
import { oneIn, pick } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"

const REFUSAL_WAIT_MS = 20_000

export async function startCopiesElsewhere(operator: Operator): Promise<boolean> {
  const { world, random, traffic } = operator
  const { fleet } = world
  await operator.checkSettled()
  if (fleet.machines.length < 2) return false
  const originals = oneIn(random, 2) ? [...fleet.machines] : [pick(random, fleet.machines)]
  const copies = originals.map((original) => {
    const copy = fleet.addOutsider(original)
    const files = copyDirectory(fleet.diskOf(original), original.name).map(
      ([path, bytes]) => [copy.name + path.slice(original.name.length), bytes] as const,
    )
    restoreDirectory(fleet.diskOf(copy), copy.name, files)
    return copy
  })
  await traffic.burst()
  const onStaleData = pick(random, ["keep", "keep", "replace", undefined] as const)
  const seeds = oneIn(random, 2) ? { seeds: copies.map(({ address }) => `${address}:7000`) } : {}
  const names = originals.map(({ name }) => name).join(", ")
  world.note(`start copies of ${names} elsewhere${onStaleData === undefined ? "" : ` with ${onStaleData}`}`)
  for (const copy of copies) copy.options = { ...seeds, onStaleData }
  await expectRefusal(operator, copies)
  // The copies must not take over when their original restarts.
  const original = pick(random, originals)
  world.note(`  restart ${original.name}, and the copies while it is down`)
  fleet.kill(original)
  original.isOn = false
  await expectRefusal(operator, copies)
  await operator.start(original, false)
  await operator.checkSettled()
  for (const copy of copies) fleet.retire(copy)
  return true
}

async function expectRefusal({ world, supervisor }: Operator, copies: readonly Machine[]): Promise<void> {
  const { fleet } = world
  const isRefused = (copy: Machine): boolean => copy.startError !== null || fleet.rejectionOf(copy) !== null
  for (const copy of copies) {
    fleet.kill(copy)
    copy.startError = null
    fleet.start(copy)
  }
  if (!(await supervisor.until(() => copies.every(isRefused), REFUSAL_WAIT_MS)))
    world.fail(`the disk copy on ${copies.find((copy) => !isRefused(copy))?.name} is not refused`)
}
