// Random queries of the kinds whose keys, slices and limits are passed down to their tables.
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import { INTS, WORDS } from "../sql-views/harness/tables.ts"

const SMALL = ["0", "1", "1", "2", "2", "3"]

/** Compares a column of type int or text with constants. */
export function randomRestriction(random, { sql, type }) {
  const value = () => pick(random, type === "text" ? [...WORDS, "''"] : oneIn(random, 6) ? INTS : SMALL)
  return pick(random, [
    `${sql} = ${value()}`,
    `${sql} = ${value()}`,
    `${sql} ${pick(random, ["<", "<=", ">", ">="])} ${value()}`,
    `${sql} BETWEEN ${value()} AND ${value()}`,
    `${sql} IN (${value()}, ${value()}, ${value()})`,
    `(${sql} = ${value()} OR ${sql} = ${value()})`,
    `(${sql} > ${value()} OR ${sql} IS NULL)`,
  ])
}

export function randomLookup(random) {
  const on = (...columns) =>
    columns
      .filter((_, at) => at === 0 || oneIn(random, 2))
      .map((sql) => randomRestriction(random, { sql, type: "int" }))
      .join(" AND ")
  const [join, direction] = [pick(random, ["JOIN", "LEFT JOIN"]), pick(random, ["", " DESC"])]
  const shop = `t0.shop = ${pick(random, SMALL)}${pick(random, ["", ` AND ${on("t0.id")}`, ` AND ${on("t0.quantity")}`])}`
  const first = `ORDER BY t0.id${direction} LIMIT ${pick(random, ["1", "2", "2 OFFSET 1"])}`
  const named = `${join} customers t1 ON t1.id = t0.customer${pick(random, ["", ` AND ${on("t1.rate")}`])}`
  return pick(random, [
    `SELECT t0.id, t1.name FROM orders t0 ${named} WHERE ${shop} ${first}`,
    `SELECT t0.id FROM orders t0 ${named} WHERE ${on("t0.shop", "t1.rate")} ${first}`,
    `SELECT t0.id, t1.name FROM (SELECT t0.id, t0.customer FROM orders t0 WHERE ${shop} ${first}) t0 ${named} WHERE ${on("t0.id")}`,
    `SELECT t1.id, l.id AS o FROM customers t1 ${join} LATERAL (SELECT t0.id FROM orders t0 WHERE t0.shop = t1.id AND ${on("t0.quantity")} ${first}) l ON true`,
    `SELECT t1.id, (SELECT t0.score FROM posts t0 WHERE t0.author = t1.id AND t0.id >= t1.rate ORDER BY t0.id${direction} LIMIT 1) AS s FROM customers t1 WHERE ${on("t1.id")}`,
    `SELECT t0.id, t1.id AS other FROM orders t0 ${join} orders t1 ON t1.shop = t0.product AND t1.id = t0.customer WHERE ${on("t0.shop", "t1.id")}`,
    `SELECT t0.shop, t0.id FROM orders t0 WHERE t0.shop ${pick(random, ["IN", "NOT IN"])} (SELECT t1.rate FROM customers t1 WHERE ${on("t1.id")})`,
    `SELECT t1.id, g.n FROM customers t1 ${join} (SELECT t0.shop, count(*) AS n FROM orders t0 GROUP BY 1) g ON g.shop = t1.id WHERE ${on("t1.id", "g.shop")}`,
    `SELECT * FROM (SELECT t0.shop, t0.id, count(*) OVER (PARTITION BY t0.shop) AS n FROM orders t0) w WHERE ${on("w.shop", "w.id")}`,
    `SELECT t0.id, (SELECT count(*) FROM orders t1 WHERE ${on("t1.shop", "t1.id")}) AS n FROM orders t0 WHERE ${shop} ${first}`,
  ])
}
