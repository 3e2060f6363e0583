// `belvedere separate-copy`: see node/members/separate-copy.ts.
import { separateCopy } from "../node/members/separate-copy.ts"
import { RealDisk } from "../runtime/real/real-disk.ts"
import { claimedDirectoryOf } from "../node/support/layout.ts"

/** Resolves with the exit code. */
export async function runSeparateCopy(directory: string, addresses: readonly string[]): Promise<number> {
  try {
    const disk = new RealDisk()
    const { clusterId, endpoint } = await separateCopy(disk, claimedDirectoryOf(disk, directory), addresses)
    process.stdout.write(
      `${directory} now belongs to the cluster ${clusterId}. Start it at ${endpoint} with --on-stale-data keep\n`,
    )
    return 0
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n`)
    return 1
  }
}
