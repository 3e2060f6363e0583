// Parses a Java UDF body into a tree of plain nodes, without comments. Parse errors are thrown as JavaError.
//
// It uses @lezer/java, because the package java-parser is about ten times as large and as slow to load.
import { assert } from "../../runtime/pure.ts"

export interface JavaNode {
  readonly name: string
  readonly text: string
  /** The line number, starting at 1. */
  readonly line: number
  /** Includes punctuation and keywords, as nodes whose name is their text. */
  readonly children: readonly JavaNode[]
}

/** The part of the `parser` export of @lezer/java that is used here. */
export interface JavaParser {
  parse(text: string): { cursor(): SyntaxCursor }
  /** With `strict`, the parser throws at the first error instead of trying to recover. */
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

/** A compile error: the body is not valid Java, or is outside the supported subset. */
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
/** The nesting limit. It is deeper than real code, and shallow enough not to overflow the translator's stack. */
const MAX_DEPTH = 400
/** The length limit in characters. Java itself allows at most 65,535 bytes of bytecode in a method. */
const MAX_LENGTH = 100_000
/**
 * How many characters after a syntax error are parsed. Error recovery takes up to a millisecond per character, so the
 * parser gets only enough text to identify the error.
 */
const CHARACTERS_AFTER_ERROR = 100
const MAX_RECOVERY_OFFSET = 10_000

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
  const token = /\w+|\S|$/.exec(text.slice(errorAt, errorAt + CHARACTERS_AFTER_ERROR))?.[0] ?? ""
  if (errorAt < Infinity && errorAt > MAX_RECOVERY_OFFSET) throw syntaxError(lineOf(errorAt), token)
  const cursor = parser.parse(text.slice(0, errorAt + CHARACTERS_AFTER_ERROR)).cursor()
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
  // The strict parse failed, but the recovering parse of the truncated text found no error node. Report the error
  // anyway.
  if (errorAt < Infinity) throw syntaxError(lineOf(errorAt), token)
  return root
}

/** Returns the offset of the first syntax error, or Infinity if there is none. */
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
 * Inserts spaces between closing angle brackets, because the parser reads the end of Map<K, List<V>> as a shift
 * operator. An unterminated string or comment is matched as one token up to its end, so that the regular expression
 * does not rescan the rest of the body at each quote, which would take quadratic time.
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

/** Returns the children that are not punctuation. */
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
