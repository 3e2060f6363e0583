// A module load hook that plants the bug named by PLANTED_BUG (see planted-bug.ts). For example:
//
//   PLANTED_BUG=lost-hint node --import ./cluster-tests/planted/plant.ts node/launch.mjs scenario scenarios/hints.txt
import { readFileSync } from "node:fs"
import { registerHooks } from "node:module"
import { OPERATOR_BUGS } from "./operator-bugs.ts"
import { chosenBug, filesOf, planted } from "./planted-bug.ts"
import { STORE_BUGS } from "./store-bugs.ts"
import { VIEW_BUGS } from "./view-bugs.ts"
import { TRANSACTION_BUGS } from "./transaction-bugs.ts"

const bug = chosenBug([...STORE_BUGS, ...VIEW_BUGS, ...TRANSACTION_BUGS, ...OPERATOR_BUGS])
const sources = new Map(
  filesOf(bug).map((file) => {
    const url = new URL(`../../${file}`, import.meta.url)
    return [url.href, planted(bug, readFileSync(url, "utf8"), file)]
  }),
)
registerHooks({
  load: (url, context, next) => {
    const source = sources.get(url)
    return source === undefined ? next(url, context) : { ...next(url, context), source }
  },
})
