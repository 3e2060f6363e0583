// The empty file `left`, by which a node tells its machine that it is not a member any more: it was decommissioned or
// removed, or its join was aborted. The other nodes of the machine then run, start and join without it.
//
// The file decides nothing about the node itself, which still asks the cluster at each start.
import { type Disk, attemptOnDisk } from "../../runtime/disk.ts"
import type { NodeConfig } from "../settings/config.ts"

export const LEFT_FILE = "left"

export function hasLeft(disk: Pick<Disk, "exists">, directory: string): boolean {
  return disk.exists(`${directory}/${LEFT_FILE}`)
}

export function recordLeft(disk: Disk, { dataDirectory, machine }: NodeConfig, isLeft: boolean): void {
  const path = `${dataDirectory}/${LEFT_FILE}`
  if (machine !== undefined && disk.exists(path) !== isLeft)
    attemptOnDisk(() => (isLeft ? disk.appendFile(path).close() : disk.remove(path)))
}

/** The indexes of the machine's other nodes that have left. */
export function leftSiblings(disk: Disk, { dataDirectory, machine }: NodeConfig): number[] {
  return Array.from({ length: machine?.nodes ?? 0 }, (_, index) => index).filter(
    (index) => index !== machine?.index && hasLeft(disk, dataDirectory.replace(/\d+$/, String(index + 1))),
  )
}

/** The leader admits a machine's nodes once it has heard from all of them, so it must not count those that have left. */
export function withoutLeftSiblings(disk: Disk, config: NodeConfig): NodeConfig {
  const { machine } = config
  return { ...config, machine: machine && { ...machine, nodes: machine.nodes - leftSiblings(disk, config).length } }
}
