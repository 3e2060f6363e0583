// The syntax tree of a body, as plain nodes: what the parser gives without comments, and its errors as a JavaError.
import { assert } from "../../runtime/pure.ts"

export interface JavaNode {
  readonly name: string
  readonly text: string
  /** From 1. */
  readonly line: number
  /** With punctuation and keywords, which are nodes named after themselves. */
  readonly children: readonly JavaNode[]
}

/** What @lezer/java exports as `parser`. */
export interface JavaParser {
  parse(text: string): { cursor(): SyntaxCursor }
  /** `strict`: throws at the first error, where it would look for a way to go on. */
  configure(options: { readonly strict: boolean }): JavaParser
  startParse(text: string): { advance(): object | null; readonly parsedPos: number }
}
interface SyntaxCursor {
  readonly name: string
  readonly from: number
  readonly to: number
  firstChild(): boolean
  nextSibling(): boolean
  parent(): boolean
}

/** A body that is no Java, or not of the part that is translated. */
export class JavaError extends Error {
  override readonly name = "JavaError"
  readonly line: number
  constructor(at: { readonly line: number }, message: string) {
    super(message)
    this.line = at.line
  }
}

const ERROR = "\u26a0"
const COMMENTS = new Set(["LineComment", "BlockComment"])
/** Deeper than anyone writes, and well within the stack of the translator. */
const MAX_DEPTH = 400
/** Java has room for 65,535 bytes of code in a method. */
const MAX_LENGTH = 100_000
/** To go on behind an error takes the parser up to a millisecond for each character: it sees as much as tells what is wrong. */
const SEEN_BEHIND_ERROR = 100
const MAX_EXPLAINED = 10_000

export function parseBody(body: string, parser: JavaParser): JavaNode {
  if (body.length > MAX_LENGTH) throw new JavaError({ line: 1 }, `The body is longer than ${MAX_LENGTH} characters`)
  const text = withoutJoinedBrackets(body)
  const lineStarts = [0]
  for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) lineStarts.push(at + 1)
  const lineOf = (offset: number): number => {
    let [low, high] = [0, lineStarts.length]
    while (low + 1 < high) {
      const middle = (low + high) >> 1
      if ((lineStarts[middle] as number) <= offset) low = middle
      else high = middle
    }
    return low + 1
  }
  const errorAt = firstError(text, parser)
  const token = /\w+|\S|$/.exec(text.slice(errorAt, errorAt + SEEN_BEHIND_ERROR))?.[0] ?? ""
  if (errorAt < Infinity && errorAt > MAX_EXPLAINED) throw syntaxError(lineOf(errorAt), token)
  const cursor = parser.parse(text.slice(0, errorAt + SEEN_BEHIND_ERROR)).cursor()
  const read = (depth: number): JavaNode => {
    const { name, from, to } = cursor
    const line = lineOf(from)
    if (depth > MAX_DEPTH) throw new JavaError({ line }, "The body is nested too deeply")
    const children: JavaNode[] = []
    if (cursor.firstChild()) {
      do {
        if (!COMMENTS.has(cursor.name)) children.push(read(depth + 1))
      } while (cursor.nextSibling())
      cursor.parent()
    }
    if (name === ERROR) throw syntaxError(line, text.slice(from, to))
    return { name, text: text.slice(from, to), line, children }
  }
  const root = read(0)
  // What stood behind the part that was read was wrong as well.
  if (errorAt < Infinity) throw syntaxError(lineOf(errorAt), token)
  return root
}

/** Where the parser cannot go on; Infinity: nowhere. */
function firstError(text: string, parser: JavaParser): number {
  const run = parser.configure({ strict: true }).startParse(text)
  try {
    while (run.advance() === null);
    return Infinity
  } catch (error) {
    if (error instanceof SyntaxError) return run.parsedPos
    throw error
  }
}

function syntaxError(line: number, text: string): JavaError {
  return new JavaError(
    { line },
    text === ""
      ? 'Syntax error, insert ";" to complete BlockStatements'
      : `Syntax error on token "${text}", delete this token`,
  )
}

/**
 * The parser takes the end of Map<K, List<V>> for a shift: the brackets are set apart, as nobody wrote a shift there. What is never closed is
 * one token to its end, so that nothing is looked at twice.
 */
function withoutJoinedBrackets(body: string): string {
  if (!body.includes(">>")) return body
  let depth = 0
  return body.replaceAll(
    /"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|[\w$.,?&[\]\s]+|<|>+|[\s\S]/g,
    (token) => {
      if (token === "<") depth++
      else if (token[0] === ">") {
        const isEnd = token.length > 1 && depth >= token.length
        depth = Math.max(0, depth - token.length)
        return isEnd ? token.split("").join(" ") : token
      } else if (!/^[\w$.,?&[\]\s]/.test(token)) depth = 0
      return token
    },
  )
}

/** Children that are more than punctuation. */
export const partsOf = (node: JavaNode): readonly JavaNode[] =>
  node.children.filter(({ name }) => /^[A-Za-z]/.test(name))

export function partOf(node: JavaNode, name: string): JavaNode | null {
  return node.children.find((child) => child.name === name) ?? null
}

export function child(node: JavaNode, index: number): JavaNode {
  const found = partsOf(node)[index]
  assert(found !== undefined, `a ${node.name} has ${index + 1} parts`)
  return found
}
