import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY } from "../../../cql/errors.ts"
import { formatUuid } from "../../../data/types/uuids.ts"
import type { Row } from "../../client/response.ts"
import { SELECT_TRACE_EVENTS, SELECT_TRACE_SESSION, traceText } from "../display/trace-text.ts"
import type { CommandContext } from "./command.ts"

const DURATION_COLUMN = 3

/** Prints a tracing session. Nodes write traces in the background, so one that `isRecent` may not be stored yet. */
export async function printTrace({ session, input }: CommandContext, id: Buffer, isRecent: boolean): Promise<void> {
  const { maxTraceWaitMs } = session.settings
  const read = async (select: string): Promise<readonly Row[]> =>
    (await session.query(`${select} WHERE session_id = ?`, { values: [id], consistency: CONSISTENCY.one })).rows
  const deadlineMs = performance.now() + maxTraceWaitMs
  let [summary] = await read(SELECT_TRACE_SESSION)
  for (let pauseMs = 3; isRecent && !summary?.[DURATION_COLUMN]; pauseMs = Math.min(2 * pauseMs, 200)) {
    if (performance.now() >= deadlineMs) {
      session.printResult(
        `Statement trace did not complete within ${maxTraceWaitMs / 1000} seconds; trace data may be incomplete.\n`,
      )
      break
    }
    await sleep(pauseMs)
    ;[summary] = await read(SELECT_TRACE_SESSION)
  }
  if (summary === undefined) throw new Error(`Session ${formatUuid(id)} wasn't found.`)
  session.printResult(traceText(id, summary, await read(SELECT_TRACE_EVENTS), session.display, input.isInteractive))
}
