// Shrinks a failing sequence of steps, first by removing steps and then by removing tokens from the remaining
// statements.
import type { Request, Step } from "./world.ts"

/** Runs the steps from the start. Returns the failure, or null if there is none. */
export type Replay = (steps: readonly Step[]) => Promise<string | null>

/**
 * Limits on the replays and CPU time of one shrink. Reporting a failure matters more than finding its smallest form.
 */
const MAX_RUNS = 3000
const MAX_CPU_MS = 30_000
/** Matches the generated names of tables and views. */
const NAMES = /\b[twx]\d+\b/g
const TOKEN = /'(?:[^']|'')*'|"(?:[^"]|"")*"|0x[0-9a-fA-F]*|[\w.-]+|\s+|./gs

/**
 * Returns the shortest sequence found that still fails with `problem`. The last of `steps` must be the one that failed.
 */
export async function shrink(steps: readonly Step[], replay: Replay, problem: string): Promise<readonly Step[]> {
  let runs = 0
  const begun = process.cpuUsage()
  const fails = async (part: readonly Step[]): Promise<boolean> =>
    ++runs < MAX_RUNS && process.cpuUsage(begun).user < MAX_CPU_MS * 1000 && (await replay(part)) === problem
  const related = relatedTo(steps)
  let smallest = await withoutParts((await fails(related)) ? related : steps, fails)
  for (let index = smallest.length - 1; index >= 0; index--) smallest = await simplified(smallest, index, fails)
  return smallest
}

/** Keeps the last step, all schema changes, flushes and sleeps, and the steps that name the same tables as the last. */
function relatedTo(steps: readonly Step[]): readonly Step[] {
  const last = steps.at(-1) as Step
  const names = new Set(stepText(last).match(NAMES) ?? [])
  return steps.filter(
    (step) =>
      step === last ||
      /^(CREATE|ALTER|DROP|flush|sleep)/.test(stepText(step)) ||
      (stepText(step).match(NAMES) ?? []).some((name) => names.has(name)),
  )
}

/** Removes runs of items, longest first, as long as the remainder still fails. */
async function withoutParts<T>(
  items: readonly T[],
  fails: (part: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let smallest = items
  for (let size = 2 ** Math.floor(Math.log2(Math.max(1, items.length))); size >= 1; size = Math.floor(size / 2)) {
    for (let at = smallest.length - size; at >= 0; at--) {
      const part = [...smallest.slice(0, at), ...smallest.slice(at + size)]
      if (part.length > 0 && (await fails(part))) {
        smallest = part
        at = Math.min(at, smallest.length - size + 1)
      } else at -= size - 1
    }
  }
  return smallest
}

/**
 * Simplifies one statement. It replaces bound values with literals if that still fails, and then removes the tokens
 * that do not matter.
 */
async function simplified(
  steps: readonly Step[],
  index: number,
  fails: (steps: readonly Step[]) => Promise<boolean>,
): Promise<readonly Step[]> {
  const step = steps[index] as Step
  if (step.kind !== "ask") return steps
  const withRequest = (request: Request): readonly Step[] => steps.with(index, { kind: "ask", request, literal: null })
  if (step.literal !== null && (await fails(withRequest(step.literal)))) {
    const { literal } = step
    const words = await withoutParts(literal.text.match(TOKEN) ?? [], (part) =>
      fails(withRequest({ ...literal, text: part.join("") })),
    )
    return withRequest({ ...literal, text: words.join("") })
  }
  return steps
}

export function stepText(step: Step): string {
  switch (step.kind) {
    case "ask":
      return requestText(step.request)
    case "batch":
      return `BATCH message of type ${step.type}:\n  ${step.requests.map(requestText).join("\n  ")}`
    case "flush":
      return "flush"
    case "sleep":
      return `sleep ${step.ms} ms`
    case "same":
      return `the same:\n  ${step.requests.map(requestText).join("\n  ")}`
    case "row":
      return `${requestText(step.write)}\n${requestText(step.read)}`
    case "index":
      return `${requestText(step.found)}\n${requestText(step.all)}`
    case "view":
      return `${requestText(step.view)}\n${requestText(step.base)}`
  }
}

function requestText({ text, values, isPrepared, pageSize }: Request): string {
  const bound = values.map((value) =>
    value === undefined ? "unset" : value === null ? "null" : `0x${value.toString("hex")}`,
  )
  return `${text};${isPrepared ? " -- prepared" : ""}${pageSize > 0 ? ` -- pages of ${pageSize}` : ""}${bound.length > 0 ? ` -- with ${bound.join(", ")}` : ""}`
}
