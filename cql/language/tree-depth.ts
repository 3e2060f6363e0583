// Everything behind the parser walks syntax trees recursively. The parser limits nesting and the length of a chain of
// operators separately, but the two multiply in `((a + a + ...) + a + ...)`, so the finished tree is measured as well.
import { SyntaxError } from "../errors.ts"

/** In objects and arrays. A single chain of the greatest length fits, with room for what surrounds it. */
const MAX_TREE_DEPTH = 1100

/** Throws SyntaxError when the tree is too deep. Does not recurse. */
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
