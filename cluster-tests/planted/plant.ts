// A module load hook that plants the bug named by PLANTED_BUG (see planted-bug.ts). For example:
//
//   PLANTED_BUG=lost-hint node --import ./cluster-tests/planted/plant.ts node/launch.mjs scenario scenarios/hints.txt
import { readFileSync } from "node:fs"
import { registerHooks } from "node:module"
import { bugNamed } from "./bugs.ts"
import { filesOf, planted } from "./planted-bug.ts"

const bug = bugNamed(process.env["PLANTED_BUG"])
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
