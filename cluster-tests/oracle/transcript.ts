// A generated world with all that the other server has said in it. Its schema follows what that server accepts, and ours has no
// part in it: a transcript that is kept can be compared again after every change, without that server.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { deserialize, serialize } from "node:v8"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { Profile } from "../generator/choices.ts"
import { stepText } from "../generator/shrink.ts"
import { type Step, World, literally } from "../generator/world.ts"
import { type Answered, Asked, questionsOf, refusalOf } from "./questions.ts"
import { NoAnswerError, NotBuiltError, ServerBackEnd } from "./server-back-end.ts"

const STEPS_PER_WORLD = 400
/** A look at a whole table costs as much as several statements. */
const WRITES_PER_LOOK = 8
/** Cassandra ends a row of a view by letting it expire by its own clock: a request whose time is behind that still sees it. */
const AHEAD_SECONDS = 600

export interface Entry {
  readonly step: Step
  readonly answers: readonly Answered[]
  /** At tables that the step has written. */
  readonly looks: readonly Answered[]
}

/** It loses its keyspaces. */
export interface OtherServer {
  readonly address: string
  /** Null: somebody else has started it. */
  readonly restart: (() => Promise<void>) | null
}

export function transcriptOfWorld(seed: number, other: OtherServer): Promise<Entry[]> {
  const world = new World(new SimulatedRandom(seed), profileOf(seed))
  return transcribe(seed, other, STEPS_PER_WORLD, WRITES_PER_LOOK, () => world.next())
}

/** Of some of a world's steps, with a look after every write. */
export function transcriptOfSteps(seed: number, other: OtherServer, steps: readonly Step[]): Promise<Entry[]> {
  return transcribe(seed, other, steps.length, 1, (index) => ({ step: steps[index] as Step }))
}

/** From the directory, where it is put if it is not there. */
export async function keptTranscript(seed: number, other: OtherServer, directory: string): Promise<Entry[]> {
  const path = join(directory, String(seed))
  if (existsSync(path)) return deserialize(readFileSync(path)) as Entry[]
  const entries = await transcriptOfWorld(seed, other)
  mkdirSync(directory, { recursive: true })
  writeFileSync(`${path}.part`, serialize(entries))
  renameSync(`${path}.part`, path)
  return entries
}

/** Half of the worlds have times of cells, the others conditions: see Profile. */
function profileOf(seed: number): Profile {
  return { isComparable: true, hasConditions: seed % 2 === 0, hasWriteTimes: seed % 2 === 1 }
}

async function transcribe(
  seed: number,
  other: OtherServer,
  stepCount: number,
  writesPerLook: number,
  next: (index: number) => { step: Step; accepted?: () => void },
): Promise<Entry[]> {
  const server = await ServerBackEnd.start(other.address)
  const asked = new Asked(server)
  let nowSeconds = Math.floor(Date.now() / 1000) + AHEAD_SECONDS
  let count = 0
  let writes = 0
  const answersTo = async (step: Step): Promise<Answered[]> => {
    const answers: Answered[] = []
    for (const question of questionsOf(step, count, nowSeconds, profileOf(seed).hasWriteTimes))
      answers.push({ question, theirs: await asked.ask(question) })
    return answers
  }
  const entries: Entry[] = []
  try {
    await asked.begin()
    while (entries.length < stepCount) {
      const { step, accepted } = next(entries.length)
      if (step.kind === "sleep") nowSeconds += Math.ceil(step.ms / 1000)
      const answers = await answersTo(step)
      count += answers.length
      if (answers.every(({ theirs }) => refusalOf(theirs) === "")) accepted?.()
      const looks: Answered[] = []
      const written = tablesWrittenBy(step).filter(() => ++writes % writesPerLook === 0)
      for (const table of written)
        looks.push(...(await answersTo({ kind: "ask", request: literally([`SELECT * FROM ${table}`]), literal: null })))
      // Functions cannot be kept, and two servers are compared without them.
      entries.push({ step: step.kind === "view" ? { ...step, forms: [] } : step, answers, looks })
    }
  } catch (error) {
    // Cassandra calculates without end, as for exp() of a large varint, or its build has failed on a value. The world ends here.
    if (error instanceof NoAnswerError && other.restart !== null) await other.restart()
    else if (!(error instanceof NotBuiltError)) throw error
  } finally {
    server.end()
  }
  return entries
}

function tablesWrittenBy(step: Step): string[] {
  const text = stepText(step)
  return /^(INSERT|UPDATE|DELETE|BEGIN|BATCH)/.test(text)
    ? [...new Set([...text.matchAll(/(?:INSERT INTO|UPDATE|FROM) (t\d+)\b/g)].map((match) => match[1] as string))]
    : []
}
