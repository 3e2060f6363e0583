// Runs the statement generator. A campaign runs one world (a random schema and workload; see world.ts) after another,
// each on a new cluster, until it has sent enough statements.
//
// Rejections are counted by production (the kind of statement), because a production that is always rejected tests
// nothing. A failure is shrunk to the few steps that reproduce it.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { SimulatedBackEnd } from "../cql/simulated-back-end.ts"
import { Wrong } from "./results.ts"
import { EVERYTHING, type Profile } from "./choices.ts"
import type { RewriteCounts } from "./rewrite-check.ts"
import { type Server, Session } from "./session.ts"
import { shrink, stepText } from "./shrink.ts"
import { type NextStep, type Step, USE_KEYSPACE, World, createKeyspace } from "./world.ts"

const STEPS_PER_WORLD = 400
/** Long enough for a write to reach the replicas that its coordinator did not wait for. */
const REPLICATION_MS = 50
/** The internal size settings that worlds cycle through: all sizes small, or only some. */
const SIZES = ["small", "small", "mixed"] as const

export interface CampaignOptions {
  /** The seed of the first world. Later worlds use consecutive seeds. */
  readonly seed: number
  readonly statements: number
  readonly nodes: number
  /** Restricts what is generated. Defaults to EVERYTHING. */
  readonly profile?: Profile
  /** Continues with the next world after a failure, instead of stopping. */
  readonly collect?: boolean
  /** Called before each step runs, which shows where a hanging run is stuck. */
  readonly onStep?: (step: Step) => void
  readonly onFailure?: (failure: Failure) => void
}

export interface Failure {
  readonly seed: number
  readonly nodes: number
  readonly problem: string
  readonly steps: readonly Step[]
}

/** Statistics of a campaign: how many statements were sent, accepted and rewritten to use a view. */
export class Counts {
  asked = 0
  accepted = 0
  readonly rewrites: RewriteCounts = { compared: 0, rewritten: 0, withRows: 0 }
  /** Rejection counts, keyed by production and by the error message without its names and values. */
  readonly refused = new Map<string, number>()
  readonly #productions = new Map<string, { asked: number; accepted: number }>()

  add(production: string, refusal: string | null): void {
    const counts = this.#productions.get(production) ?? { asked: 0, accepted: 0 }
    this.#productions.set(production, counts)
    this.asked++
    counts.asked++
    if (refusal === null) {
      this.accepted++
      counts.accepted++
      return
    }
    const kind = `${production}: ${kindOf(refusal)}`
    this.refused.set(kind, (this.refused.get(kind) ?? 0) + 1)
  }

  /** The percentage of statements that were accepted. */
  get acceptedPercent(): number {
    return (100 * this.accepted) / Math.max(1, this.asked)
  }

  /** Returns the productions that were sent at least `often` times and always rejected. */
  neverAccepted(often: number): string[] {
    return [...this.#productions].flatMap(([production, { asked, accepted }]) =>
      asked >= often && accepted === 0 ? [production] : [],
    )
  }

  toString(): string {
    const refused = [...this.refused].toSorted(([, a], [, b]) => b - a).slice(0, 60)
    const { compared, rewritten, withRows } = this.rewrites
    return [
      `${this.asked} statements, ${this.acceptedPercent.toFixed(1)} percent accepted`,
      `${compared} SELECTs compared with rewrite on and off, ${rewritten} rewritten, ${withRows} of those with rows`,
      ...refused.map(([kind, count]) => `${String(count).padStart(7)} ${kind}`),
    ].join("\n")
  }
}

/** Strips names and values from a message, so that similar messages can be grouped. */
export function kindOf(message: string): string {
  return message
    .replaceAll(/0x[0-9a-f]+|'[^']*'|"[^"]*"|\b[a-z]+\d+\w*\b|-?\d+(?:\.\d+)?/gi, "_")
    .split("\n")
    .slice(0, 1)
    .join(" ")
    .slice(0, 160)
}

export async function runCampaign(options: CampaignOptions): Promise<{ counts: Counts; failures: Failure[] }> {
  const counts = new Counts()
  const failures: Failure[] = []
  const kinds = new Set<string>()
  for (let world = 0; counts.asked < options.statements; world++) {
    const seed = options.seed + world
    const failure = await runWorld(seed, options, counts)
    if (failure === null || kinds.has(kindOf(failure.problem))) continue
    kinds.add(kindOf(failure.problem))
    const steps = await shrink(failure.steps, (part) => replay(part, seed, options), kindOf(failure.problem))
    failures.push({ ...failure, steps })
    options.onFailure?.({ ...failure, steps })
    if (options.collect !== true) break
  }
  return { counts, failures }
}

export function failureText({ seed, nodes, problem, steps }: Failure): string {
  const replay = `GENERATOR_SEED=${seed} ${nodes === 1 ? "GENERATOR_STATEMENTS" : "GENERATOR_CLUSTER_STATEMENTS"}=${STEPS_PER_WORLD} npx vitest run cluster-tests/generator`
  return `${problem}\n\n${steps.map(stepText).join("\n")}\n\nreplay: ${replay}`
}

async function runWorld(seed: number, options: CampaignOptions, counts: Counts): Promise<Failure | null> {
  const world = new World(new SimulatedRandom(seed), options.profile)
  const cluster = await startWorldCluster(seed, options, counts)
  const steps: Step[] = []
  for (let count = 0; count < STEPS_PER_WORLD && counts.asked < options.statements; count++) {
    const next: NextStep = world.next()
    steps.push(next.step)
    options.onStep?.(next.step)
    const { refusal, problem } = await cluster.run(next.step)
    if (problem !== null) return { seed, nodes: options.nodes, problem, steps }
    if (refusal === null) next.accepted()
    if (next.production !== null) counts.add(next.production, refusal)
  }
  return null
}

/** Runs the steps on a new cluster. Returns the kind of the first failure, or null if there is none. */
export async function replay(steps: readonly Step[], seed: number, options: CampaignOptions): Promise<string | null> {
  const cluster = await startWorldCluster(seed, options, new Counts())
  for (const step of steps) {
    const { problem } = await cluster.run(step)
    if (problem !== null) return kindOf(problem)
  }
  return null
}

interface StepResult {
  readonly refusal: string | null
  readonly problem: string | null
}

async function startWorldCluster(
  seed: number,
  { nodes, profile = EVERYTHING }: CampaignOptions,
  counts: Counts,
): Promise<{ run(step: Step): Promise<StepResult> }> {
  /** The errors that nodes have logged, mostly stack traces. */
  const logged: string[] = []
  const backEnd = await SimulatedBackEnd.start({
    seed,
    nodes,
    replicationFactor: nodes,
    flushAfterWrites: false,
    sizes: drawSizes(seed, SIZES[seed % SIZES.length]),
    hasViewExtensions: profile.hasExtensions === true,
    onError: (line) => void logged.push(line),
  })
  let turn = 0
  const server: Server = {
    client: () => backEnd.client(1 + (turn++ % nodes)),
    wait: (work) => backEnd.wait(work),
    settle: () => backEnd.settled(),
    sleep: (ms) => backEnd.sleep(ms),
    nowSeconds: () => backEnd.nowSeconds(),
    flush: () => backEnd.faults.flush() as Promise<void>,
    converge: async () => {
      if (nodes > 1) await backEnd.sleep(REPLICATION_MS)
      await backEnd.settled()
    },
    readsOf: (views) => readsOf(backEnd, views),
  }
  const session = new Session(server, counts.rewrites)
  await session.run({ kind: "ask", request: createKeyspace(nodes), literal: null })
  for (let node = 0; node < nodes; node++) await session.run({ kind: "ask", request: USE_KEYSPACE, literal: null })
  const run = async (step: Step): Promise<StepResult> => {
    try {
      const refusal = await session.run(step)
      // A bug in background work fails no request, so check the log as well.
      return { refusal, problem: logged.length === 0 ? null : logged.join("\n") }
    } catch (error) {
      return { refusal: null, problem: [textOf(error), ...logged].join("\n") }
    }
  }
  return { run }
}

/** Returns the number of reads of the named tables, summed over all coordinators. */
function readsOf({ cluster }: SimulatedBackEnd, names: readonly string[]): number {
  const tables = cluster.state.schema.keyspaces
    .flatMap((each) => each.tables)
    .filter(({ name }) => names.includes(name))
  const histograms = cluster.running.flatMap(({ executor }) =>
    tables.flatMap(({ id }) => executor.latencies.of(id) ?? []),
  )
  return histograms.reduce((sum, { count }) => sum + count, 0)
}

function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof Wrong ? error.message : `${error.message}\n${error.stack ?? ""}`
}
