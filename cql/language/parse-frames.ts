// Parses the frame of a window: ROWS, RANGE or GROUPS, and its bounds. The errors are PostgreSQL's.
import { SyntaxError } from "../errors.ts"
import type { Frame, FrameBound, Selectable } from "./ast-terms.ts"
import type { TokenStream } from "./token-stream.ts"

export const FRAME_UNITS = ["rows", "range", "groups"] as const
const SIDES = ["preceding", "current", "following"] as const

/** `parseOffset` must not consume AND. */
export function takeFrame(stream: TokenStream, parseOffset: (stream: TokenStream) => Selectable): Frame | null {
  const unit = FRAME_UNITS.find((each) => stream.takeWord(each))
  if (unit === undefined) return null
  const parseBound = (): FrameBound => {
    if (stream.takeWords("current", "row")) return { side: "current" }
    const offset = stream.takeWord("unbounded") ? {} : { offset: parseOffset(stream) }
    if (stream.takeWord("preceding")) return { side: "preceding", ...offset }
    stream.expectWord("following")
    return { side: "following", ...offset }
  }
  const hasEnd = stream.takeWord("between")
  const start = parseBound()
  if (hasEnd) stream.expectWord("and")
  const end: FrameBound = hasEnd ? parseBound() : { side: "current" }
  if (start.side === "following" && start.offset === undefined)
    throw new SyntaxError("A frame cannot start at UNBOUNDED FOLLOWING")
  if (end.side === "preceding" && end.offset === undefined)
    throw new SyntaxError("A frame cannot end at UNBOUNDED PRECEDING")
  if (SIDES.indexOf(end.side) < SIDES.indexOf(start.side))
    throw new SyntaxError("A frame cannot end before it starts: swap its bounds")
  if (stream.takeWord("exclude") && !stream.takeWords("no", "others"))
    throw new SyntaxError(
      "Materialized views cannot have EXCLUDE in a frame: subtract the excluded rows, or combine two frames",
    )
  return { unit, start, end }
}
