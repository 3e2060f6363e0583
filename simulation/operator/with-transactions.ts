// Runs the transactions workload within the operator workload, which adds every kind of range movement, purging, and
// faults that last for days. It leaves out the operations that may lose acknowledged writes by design.
import { Transactions } from "../workloads/transactions.ts"
import type { Session } from "../workloads/workload.ts"
import { pick } from "./draws.ts"
import type { Extension } from "./extension.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import type { OperationKind, Plan } from "./plan.ts"
import type { World } from "./world.ts"

const LOSES_WRITES: readonly OperationKind[] = ["restore-one", "restore-all", "copy-elsewhere"]

export function planWithTransactions(plan: Plan): Plan {
  const kinds = new Set(plan.kinds.map((kind) => (LOSES_WRITES.includes(kind) ? "add" : kind)))
  return {
    ...plan,
    kinds: [...kinds],
    factor: Math.min(3, plan.nodes),
    overlaps: false,
    risksLoss: false,
    repairsBeforeJointLoss: true,
    hasViewExtensions: true,
  }
}

export function transactionsExtension(operator: Operator): Extension {
  const { world } = operator
  const { fleet } = world
  const random = operator.random.child("transactions")
  const workload = new Transactions()
  const anySession = (): Session => sessionOf(world, pick(random, fleet.serving))
  let running = 0
  return {
    async begin() {
      for (const text of workload.schema)
        if ((await anySession().ask(text)).kind !== "done") world.fail(`${text} fails`)
    },
    async step(machine) {
      if (running === workload.clients) return
      running++
      await workload.step(0, sessionOf(world, machine), random)
      running--
    },
    beforeOperation: async () => undefined,
    afterRestore: async () => undefined,
    async check() {
      let failure: unknown = null
      for (let left = 5; left > 0; left--) {
        failure = await workload.check(anySession()).then(
          () => null,
          (error: unknown) => error,
        )
        if (failure === null) return
        await world.sleep(2000)
      }
      world.fail(String(failure))
    },
  }
}

function sessionOf(world: World, machine: Machine): Session {
  return {
    async ask(text, consistency) {
      const { outcome, literals = [], error } = await world.ask(machine, text, consistency)
      const isInDoubt = error.includes("a transaction that is in doubt") && world.model.hasLostQuorum
      if (outcome === "invalid" && !isInDoubt) world.fail(`${error} for ${text}`)
      return {
        kind: outcome === "invalid" || error.endsWith("and changed nothing") ? "refused" : outcome,
        rows: literals,
      }
    },
  }
}
