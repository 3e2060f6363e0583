// Waits for the views of a local cluster to be built, and shows their progress.
import { setTimeout as sleep } from "node:timers/promises"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import { Connection } from "../client/connection.ts"
import { connectionOptions } from "./local-connection.ts"
import { Progress } from "./progress.ts"

const POLL_MS = 100

/** Returns the finished fraction of every running build, by qualified view name. */
export async function runningBuilds(connection: Connection): Promise<Map<string, number>> {
  const { rows } = await connection.query(
    "SELECT keyspace_name, view_name, kind, state, progress_percent FROM system_views.view_jobs",
  )
  const builds = rows.filter(([, , kind, state]) => kind?.toString() === "build" && state?.toString() === "running")
  return new Map(
    builds.map(([keyspace, view, , , percent]) => [
      `${String(keyspace)}.${String(view)}`,
      (percent?.readDoubleBE() ?? 0) / 100,
    ]),
  )
}

/** The mean progress of the builds in `names`. A build that is no longer running has finished. */
export function builtFraction(names: readonly string[], running: ReadonlyMap<string, number>): number {
  return names.reduce((sum, name) => sum + (running.get(name) ?? 1), 0) / names.length
}

/** Resolves when no view is being built, or when a node has stopped, because a build waits for every node. */
export async function waitForViewBuilds(
  cluster: LocalCluster,
  print: (line: string) => void,
  hasBar: boolean,
): Promise<void> {
  const connection = await Connection.open(connectionOptions(cluster))
  let progress: Progress | undefined
  try {
    let running = await runningBuilds(connection)
    const names = [...running.keys()]
    if (names.length === 0) return
    progress = new Progress(`Building ${names.length} view${names.length === 1 ? "" : "s"}`, print, hasBar)
    while (running.size > 0 && cluster.nodes.every(({ state }) => state === "running")) {
      progress.update(builtFraction(names, running))
      await sleep(POLL_MS)
      running = await runningBuilds(connection)
    }
  } finally {
    progress?.stop()
    connection.close()
  }
}
