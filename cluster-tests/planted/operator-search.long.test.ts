// The operator workload must find its planted bugs without knowing where to look.
import { expect, test } from "vitest"
import { belvedere } from "../scenarios/command.ts"
import { OPERATOR_BUGS } from "./operator-bugs.ts"

test.for(OPERATOR_BUGS.filter(({ symptom }) => symptom !== null))(
  "the operator workload finds $name within 500 seeds",
  async ({ name, symptom, needsDamage }) => {
    const { output } = await belvedere(
      `simulate --workload operator --seeds 500${needsDamage ? "" : " --no-damage"}`,
      name,
    )
    expect(/^seed \d+, .*FAILED.*\n.*\n(.*)/m.exec(output)?.[1], output.slice(-3000)).toMatch(symptom!)
  },
)
