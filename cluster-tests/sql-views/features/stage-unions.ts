// Stages whose source aggregates or ranks a UNION ALL, and unions whose branches read stages.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"
import { drawCopies } from "./stage-sources.ts"
import { drawBranch } from "./union.ts"

const LEDGER = "SELECT shop AS owner, -id AS change FROM orders UNION ALL SELECT author, id * 2 FROM posts"

export const FEATURE: Feature = {
  name: "stage-unions",
  draw,
  examples: [
    sameView("balances", `SELECT owner, sum(change) AS total FROM (${LEDGER}) GROUP BY owner`),
    sameView("by_total", "SELECT total, owner FROM balances", "PRIMARY KEY (total, owner)"),
    sameView(
      "mixed",
      "SELECT id, 'customer' AS kind, 0 AS total FROM customers UNION ALL SELECT owner, 'balance', total FROM balances",
    ),
  ],
}

function draw(random: Random, name: string): View[] {
  if (oneIn(random, 5)) return drawUnionOfStages(random, name)
  const query = Array.from({ length: 2 + random.below(2) }, (_, at) => drawBranch(random, at)).join(" UNION ALL ")
  const named = oneIn(random, 2) ? [sameView(`${name}_union`, query)] : []
  return [...named, ...drawCopies(random, name, drawSource(random, named[0]?.name ?? `(${query})`))]
}

function drawSource(random: Random, from: string): string {
  const keys = shuffled(random, ["owner", "kind", "price", "id", "label"]).slice(0, 1 + random.below(3))
  const by = keys.join(", ")
  const where = keys.map((key) => `${key} IS NOT NULL`).join(" AND ")
  const groups = `SELECT ${by}, count(*) AS n, max(value) AS high FROM ${from} WHERE ${where} GROUP BY ${by}`
  const rank = `rank() OVER (PARTITION BY ${pick(random, ["kind", "id"])} ORDER BY part DESC) AS n`
  const owners = `SELECT owner, count(*) AS n FROM ${from} WHERE owner IS NOT NULL GROUP BY owner`
  return pick(random, [
    groups,
    `${groups} HAVING count(*) < 3`,
    `SELECT count(*) AS n, min(value) AS low FROM ${from}`,
    `SELECT * FROM (SELECT part, id, kind, label, ${rank} FROM ${from}) WHERE n <= 2`,
    `SELECT n, count(*) AS alike FROM (${groups}) GROUP BY n`,
    `SELECT g.owner, g.n, c.name FROM (${owners}) g JOIN customers c ON g.owner = c.id`,
  ])
}

function drawUnionOfStages(random: Random, name: string): View[] {
  const branches = shuffled(random, [
    `SELECT shop AS id, 'a' AS kind, amount FROM ${name}_shops`,
    `SELECT shop AS id, 'b' AS kind, -amount AS amount FROM ${name}_shops WHERE amount > 1`,
    `SELECT author AS id, 'c' AS kind, amount FROM ${name}_authors`,
    "SELECT id, 'd' AS kind, stock AS amount FROM products",
  ]).slice(0, 2 + random.below(2))
  return [
    sameView(`${name}_shops`, "SELECT shop, count(note) AS amount FROM orders GROUP BY shop"),
    sameView(`${name}_authors`, "SELECT author, max(score) AS amount FROM posts GROUP BY author"),
    sameView(`${name}_union`, branches.join(" UNION ALL ")),
    ...drawCopies(random, name, `SELECT id, max(amount) AS n FROM ${name}_union GROUP BY id`),
  ]
}
