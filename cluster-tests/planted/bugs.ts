import { AILING_BUGS } from "./ailing-bugs.ts"
import { CENTRE_BUGS } from "./centre-bugs.ts"
import { CONVERSION_BUGS } from "./conversion-bugs.ts"
import { DURABILITY_BUGS } from "./durability-bugs.ts"
import { LOAD_BUGS } from "./load-bugs.ts"
import { NULL_ENTRY_BUGS } from "./null-entry-bugs.ts"
import { OVERLOAD_BUGS } from "./overload-bugs.ts"
import { OPERATOR_BUGS } from "./operator-bugs.ts"
import type { PlantedBug } from "./planted-bug.ts"
import { REPLACEMENT_BUGS } from "./replacement-bugs.ts"
import { STAGE_BUGS } from "./stage-bugs.ts"
import { STORE_BUGS } from "./store-bugs.ts"
import { TOTALS_BUGS } from "./totals-bugs.ts"
import { TRANSACTION_BUGS } from "./transaction-bugs.ts"
import { VIEW_BUGS } from "./view-bugs.ts"

export const BUGS: readonly PlantedBug[] = [
  ...STORE_BUGS,
  ...VIEW_BUGS,
  ...TRANSACTION_BUGS,
  ...OPERATOR_BUGS,
  ...STAGE_BUGS,
  ...NULL_ENTRY_BUGS,
  ...REPLACEMENT_BUGS,
  ...LOAD_BUGS,
  ...CONVERSION_BUGS,
  ...TOTALS_BUGS,
  ...AILING_BUGS,
  ...OVERLOAD_BUGS,
  ...DURABILITY_BUGS,
  ...CENTRE_BUGS,
]

export function bugNamed(name: string | undefined): PlantedBug {
  const bug = BUGS.find((each) => each.name === name)
  if (bug === undefined)
    throw new Error(`There is no planted bug ${name}. Choose from: ${BUGS.map((each) => each.name).join(", ")}`)
  return bug
}
