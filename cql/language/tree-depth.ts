// Limits the depth of a syntax tree, because the code after the parser walks it recursively and could overflow the
// stack. The parser limits nesting and the length of an operator chain separately, but the two multiply in
// `((a + a + ...) + a + ...)`, so the finished tree is measured as well.
import { SyntaxError } from "../errors.ts"

/**
 * Counted in nested objects and arrays. One chain of the maximum length fits, with room for the surrounding statement.
 */
const MAX_TREE_DEPTH = 1100

/** Throws SyntaxError if the tree is too deep. The check itself is iterative. */
export function checkTreeDepth(root: object): void {
  let level: object[] = [root]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > MAX_TREE_DEPTH) {
      throw new SyntaxError(`The statement is nested too deeply: its expressions exceed ${MAX_TREE_DEPTH} levels`)
    }
    level = level.flatMap((node) => (ArrayBuffer.isView(node) ? [] : Object.values(node).filter(isObject)))
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null
}
