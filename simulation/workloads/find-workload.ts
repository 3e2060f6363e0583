// Looks up built-in workloads by name, and loads user-written workloads by module path.
import { basename, resolve } from "node:path"
import { pathToFileURL } from "node:url"
import { StatementError } from "../client/driver-client.ts"
import type { Client, UserWorkload } from "../public-types.ts"
import { Bank } from "./bank.ts"
import { Batches } from "./batches.ts"
import { Counters } from "./counters.ts"
import { Increments } from "./increments.ts"
import { Registers } from "./registers.ts"
import { SchemaChanges } from "./schema-changes.ts"
import { Sets } from "./sets.ts"
import { Stages } from "./stages.ts"
import { Truncations } from "./truncations.ts"
import { Views } from "./views.ts"
import type { Workload } from "./workload.ts"
import { Transactions } from "./transactions.ts"

export const WORKLOADS: ReadonlyMap<string, () => Workload> = new Map<string, () => Workload>([
  ["registers", () => new Registers(true)],
  ["sets", () => new Sets()],
  ["bank", () => new Bank()],
  ["batches", () => new Batches()],
  ["counters", () => new Counters()],
  ["conditional-updates", () => new Increments()],
  ["views", () => new Views()],
  ["truncations", () => new Truncations()],
  ["transactions", () => new Transactions()],
  ["stages", () => new Stages()],
  ["schema-changes", () => new SchemaChanges()],
])

/** The workloads that seeds run in turn. The list is fixed, so that a seed means the same run in every release. */
export const DEFAULT_WORKLOADS: readonly string[] = [...WORKLOADS.keys()].slice(0, 8)

/**
 * Returns a factory that creates a new instance of the workload. A path is relative to the working directory. Error
 * messages are meant for the user.
 */
export async function findWorkload(name: string): Promise<() => Workload> {
  const known = WORKLOADS.get(name)
  if (known !== undefined) return known
  if (!/\.[cm]?[jt]s$/.test(name))
    throw new Error(`unknown workload ${name}; use one of ${[...WORKLOADS.keys()].join(", ")}, or name a module`)
  const { workload } = (await import(pathToFileURL(resolve(name)).href)) as { workload?: () => UserWorkload }
  if (typeof workload !== "function") throw new Error(`${name} does not export a function \`workload\``)
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- The module may return anything.
  const { schema, step, check, clients = 1 }: Partial<UserWorkload> = workload() ?? {}
  if (
    !Array.isArray(schema) ||
    typeof step !== "function" ||
    typeof check !== "function" ||
    !(Number.isInteger(clients) && clients > 0)
  ) {
    throw new Error(
      `workload() of ${name} must return { schema: [statements], step(), check() }, and at least one client`,
    )
  }
  return () => adapted(basename(name).replace(/\.\w+$/, ""), workload())
}

/** Adapts a user-written workload to the internal Workload interface. */
function adapted(name: string, user: UserWorkload): Workload {
  const workload: Workload & { steps: number; unknown: number } = {
    name,
    clients: user.clients ?? 3,
    schema: user.schema,
    steps: 0,
    unknown: 0,
    async step(index, { client }, random) {
      try {
        await user.step({ client: client as Client, index, random })
      } catch (error) {
        if (!(error instanceof StatementError) || error.outcome === "invalid") throw error
        if (error.outcome === "unknown") workload.unknown++
      }
      workload.steps++
    },
    reads: () => [],
    judge: () => ({ wrong: [], unfinished: [] }),
    async check({ client }) {
      if ((await user.check(client as Client)) === false) throw new Error("check() returned false")
    },
  }
  return workload
}
