// PLANTED_BUG=lost-hint node --import ./cluster-tests/planted/plant.ts node/launch.mjs scenario scenarios/hints.txt
import { readFileSync } from "node:fs"
import { registerHooks } from "node:module"
import { chosenBug, planted } from "./planted-bug.ts"
import { STORE_BUGS } from "./store-bugs.ts"
import { VIEW_FLAWS } from "./view-flaws.ts"

const bug = chosenBug([...STORE_BUGS, ...VIEW_FLAWS])
const file = new URL(`../../${bug.file}`, import.meta.url)
const source = planted(bug, readFileSync(file, "utf8"))
registerHooks({ load: (url, context, next) => (url === file.href ? { ...next(url, context), source } : next(url, context)) })
