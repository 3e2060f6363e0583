// Words for EXPLAIN why an aggregate or ranking over a join needs stages.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { isKeyedByConstant } from "../bind/join-keys.ts"
import { Join } from "../plan/join.ts"
import { Project } from "../plan/project.ts"
import { type Block, sourceOf, whereOf } from "../rewrite/merge.ts"
import type { Misfit } from "./layout.ts"

/** Returns nothing for any other block. */
export function stageAdvice(block: Block, misfit: Misfit): string[] {
  const source = sourceOf(block)
  if (block instanceof Project || !(source instanceof Join)) return []
  // The misfit would recommend the constant that stands in for the join key.
  if (isKeyedByConstant(whereOf(block), source))
    return ["Without stages, a materialized view cannot group or rank a join that has no equality: add one"]
  const text = withoutWrappers(misfit)
  // Users cannot name the columns of a stage or a subquery.
  if (/"\w+\$\d+"\./.test(text)) return []
  // Most misfits are worded as refusals, which hold only for a view without stages.
  return [/ in (a stage|stages):/.test(text) ? text : `Without stages, ${text.charAt(0).toLowerCase()}${text.slice(1)}`]
}

/** Names the values of wrapped keys (plan/nullable-keys.ts), since users cannot write the wrappers. */
function withoutWrappers(text: string): string {
  return text
    .replaceAll(/"key\$\w+"\(([^()]*)\)/g, "$1")
    .replaceAll(/"key\$\w+"(?=\()/g, "")
    .replaceAll(/"(\w+)\$key"/g, (_, name: string) => quoteIdentifier(name))
}
