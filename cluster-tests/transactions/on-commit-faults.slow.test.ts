// REFRESH ON COMMIT keeps its promises for every kind of view: a QUORUM read has the acknowledged writes, and a SERIAL read
// equals the query at one instant. Requests may fail only while nodes crash, are cut off, or are changed by an operator.
// In the end, QUORUM reads must succeed with one node down, and all requests beside a fault that lasts.
import { expect } from "vitest"
import { pick } from "../../simulation/operator/draws.ts"
import type { RequestLog } from "../../simulation/lasting/request-log.ts"
import { eventually } from "../../simulation/testbeds/testbed.ts"
import { besideLastingFault, timeOf } from "../simulated/lasting-phase.ts"
import { MembershipChanges } from "../simulated/membership-changes.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { OnCommitClients, simulatedTarget } from "./on-commit-clients.ts"
import { COLUMNS, SCANNED_TABLE, STAGED, UNSTAGED, type ViewKind, WRITERS } from "./on-commit-model.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"

const EVENTS = ["option", "move", "replace", "move", "none"] as const
const ROUNDS_WITH_FAULTS = 3
const FAULTS_MS = 4000
/**
 * Under longer delays and stalls hardly any read has a result to check. Three transactions exceed the small limit on
 * unanswered writes without any fault. More nodes and constant repairs would multiply the CPU time.
 */
const KNOBS = {
  nodes: 4,
  linkDelayMs: 3,
  linkStallMs: 300,
  diskStallMs: 300,
  unansweredBytes: 32 << 20,
  repairEverySeconds: 0,
}

forSeeds("ON COMMIT views are current under faults", { all: 40, sample: [2, 4], regressions: [11, 35] }, check, KNOBS)

async function check(seed: number, environment: Environment): Promise<void> {
  const changes = await MembershipChanges.start(environment, "ks", { hasViewExtensions: true })
  const { cluster } = changes
  const { clock } = cluster.simulation
  const random = cluster.simulation.random.child("on commit")
  const isTransactional = seed % 4 !== 0
  const target = simulatedTarget(cluster)
  const clients = new OnCommitClients(target, isTransactional)
  const kinds = [UNSTAGED[seed % UNSTAGED.length]!, STAGED[seed % STAGED.length]!]
  const run = (text: string): Promise<void> => cluster.wait(clients.insist(text))

  let auditable = kinds
  const busy = new Set<number>()
  const write = async (writer: number): Promise<void> => {
    if (busy.has(writer)) return
    busy.add(writer)
    await clock.sleep(random.float() * 30)
    await clients.write(writer)
    await Promise.all(kinds.map((kind) => clients.checkOwnRows(kind, writer)))
    busy.delete(writer)
  }
  const audit = async (kind: ViewKind): Promise<void> => {
    await clock.sleep(random.float() * 30)
    if (isTransactional) await clients.checkInstant(kind)
  }
  const round = async (afterMs: number): Promise<void> => {
    await clock.sleep(afterMs)
    clients.round++
    const audited = [...auditable, pick(random, [SCANNED_TABLE, ...auditable])]
    await Promise.all([...audited.map(audit), ...WRITERS.map(write)])
  }
  const move = async (): Promise<void> => {
    const step = pick(random, ["copy", "switch", "clean"])
    let isOver = false
    const meet = async (): Promise<void> => {
      while (!isOver && cluster.state.move?.step !== step) await clock.sleep(10)
      await round(0)
    }
    await Promise.all([changes.change(random).finally(() => (isOver = true)), meet()])
  }
  const operate = async (afterMs: number): Promise<void> => {
    const event = EVENTS[seed % EVENTS.length]
    await clock.sleep(afterMs)
    if (event === "move") return move()
    if (event === "replace") await clients.insist(`CREATE OR REPLACE ${definitionOf(pick(random, kinds))}`)
    for (const isOn of event === "option" && isTransactional ? [false, true] : [])
      await clients.insist(`ALTER TABLE ks.a WITH serial_scans = ${isOn}`)
  }

  const options = isTransactional ? "WITH transactional_mode = 'full' AND serial_scans = true" : ""
  await run(`CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`)
  for (const table of ["a", "b"]) await run(`CREATE TABLE ks.${table} ${COLUMNS} ${options}`)
  await cluster.wait(Promise.all(WRITERS.map((writer) => clients.write(writer))))
  for (const kind of kinds) await run(`CREATE ${definitionOf(kind)}`)
  for (const { name } of kinds) await run(`WAIT FOR VIEW ks.${name}`)
  const isStaged = kinds.map(({ name }) => cluster.table("ks", name).view?.isStaged === true)
  expect(isStaged, kinds[0]!.name).toEqual([false, true])
  await cluster.wait(round(0))
  // This takes many writes, so only the seeds of one view have it.
  if (isTransactional && kinds[1]!.name === "regrouped") await cluster.wait(clients.checkBesideWrites(kinds[1]!))

  clients.hasFaults = true
  environment.startBackgroundFaults(cluster)
  clock.after(FAULTS_MS / 2, () => (cluster.laggingViews = ["*"]))
  let isRunning = true
  // A round does not wait for the last, which a fault may hold up for as long as it lasts.
  const timesMs = Array.from({ length: ROUNDS_WITH_FAULTS }, () => random.float() * FAULTS_MS)
  const healed = clock.sleep(FAULTS_MS).then(() => {
    isRunning = false
    environment.stopBackgroundFaults(cluster)
  })
  // Only transactions sync their writes whatever `commitlog_sync` says.
  const faults = changes.injectFaults(random, () => isRunning, isTransactional ? ["kill", "powerLoss"] : ["kill"])
  await cluster
    .wait(Promise.all([operate(timesMs[0]!), ...timesMs.map(round), healed, faults]))
    .catch((error: unknown) => Promise.reject(changes.explained(error)))
  await cluster.simulation.run(() => changes.isWhole && cluster.isStable, { maxMs: 120_000 })
  for (const { name } of kinds) await run(`WAIT FOR VIEW ks.${name} ${isTransactional ? "" : "WITH REPAIR"}`)

  clients.hasFaults = false
  await cluster.wait(round(0))

  if (!changes.toleratesOneDown) return
  const dead = pick(random, cluster.running).node
  cluster.kill(dead)
  await cluster.sleep(15_000)
  await cluster.wait(write(0))

  await cluster.restart(dead)
  await cluster.simulation.run(() => cluster.isStable, { maxMs: 120_000 })
  // A fault that is not yet noticed may fail any request. The log finds those that fail later.
  clients.hasFaults = true
  // A SERIAL read of a stage needs every node.
  auditable = kinds.slice(0, 1)
  const lasting = besideLastingFault(cluster, "ks", (healthy) => {
    target.coordinators = healthy
    const step = async (log: RequestLog): Promise<void> => {
      target.log = log
      await round(0)
    }
    const checkExactly = async (): Promise<void> => {
      clients.hasFaults = false
      for (const kind of kinds) for (const writer of WRITERS) await clients.checkOwnRows(kind, writer)
    }
    const converge = (): Promise<void> =>
      eventually(timeOf(cluster), checkExactly).finally(() => (clients.hasFaults = true))
    return { clients: [step], converge }
  })
  await cluster.wait(lasting)
}

function definitionOf({ name, query, options = "" }: ViewKind): string {
  return `MATERIALIZED VIEW ks.${name} REFRESH ON COMMIT AS ${query} ${options}`
}
