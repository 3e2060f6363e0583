// Views that store only the rows that meet IS NULL.
import type { Random } from "../../../runtime/random.ts"
import { pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

const COLUMNS = ["customer", "product", "quantity", "status", "note", "paid", "at", "price"]
const FURTHER = ["", "", "AND amount > 0", "AND (amount IS NULL OR id > 3)"]

export const FEATURE: Feature = { name: "null-conditions", draw, examples: [] }

function draw(random: Random, name: string): View[] {
  const absent = shuffled(random, COLUMNS).slice(0, pick(random, [1, 1, 2, 5]))
  const rows = `FROM orders WHERE ${absent.map((column) => `${column} IS NULL`).join(" AND ")} ${pick(random, FURTHER)}`
  const plain = sameView(name, `SELECT shop, id, status, amount ${rows}`, pick(random, ["", "PRIMARY KEY (shop, id)"]))
  return pick(random, [
    [plain],
    [plain, sameView(`${name}_outer`, `SELECT shop, id FROM ${name} WHERE status IS NULL`)],
    [sameView(name, `SELECT id, shop, note ${rows}`, "PRIMARY KEY ((id, shop))")],
    [sameView(name, `SELECT customer, shop, id, amount ${rows}`, `PRIMARY KEY (customer, shop, id)`)],
    [sameView(name, `SELECT status, count(*) AS n, count(DISTINCT product) AS m ${rows} GROUP BY status`)],
    [sameView(name, "SELECT author, id, votes FROM posts WHERE score IS NULL AND tags IS NOT NULL")],
  ])
}
