// The SQL clauses that views lack, and what to write instead. foreign-sql.test.ts runs every example.

export interface Refusal {
  /** Matches a definition's words and symbols, with spaces around each. Literals and quoted names appear as `_`. */
  readonly pattern: RegExp
  /** The feature. By default, it is the pattern's first group. */
  readonly name?: string
  readonly advice: string
  /** The query of a view `v`, and any statements that follow its creation. */
  readonly example: string
}

const BOTH_SIDES =
  "SELECT id FROM (SELECT id, 1 AS side FROM customers UNION ALL SELECT customer, 2 FROM orders) GROUP BY id"

/** The first match wins. */
export const UNSUPPORTED_CLAUSES: readonly Refusal[] = [
  {
    pattern: /^ log on /,
    name: "a MATERIALIZED VIEW LOG",
    advice: "they are updated incrementally without one, so create only the view",
    example: "SELECT * FROM orders WHERE paid",
  },
  {
    pattern: / (with recursive|connect by) /,
    advice:
      "no view follows a path of any length, so join once for each level, or store each row's ancestors in a set and UNNEST it",
    example: "SELECT e.id, m.name AS manager_name FROM employees e JOIN employees m ON e.manager = m.id",
  },
  {
    pattern: / (with|,) \w+ \( [\w ,]+\) as \( select /,
    name: "a column list in WITH",
    advice: "name the columns with AS",
    example: "WITH t AS (SELECT customer, count(*) AS n FROM orders GROUP BY customer) SELECT * FROM t WHERE n > 1",
  },
  {
    pattern: / not (exists|in) \( select /,
    name: "NOT EXISTS or NOT IN with a subquery",
    advice: "use LEFT JOIN, and keep the rows without a match",
    example: "SELECT c.id, c.name FROM customers c LEFT JOIN orders o ON o.customer = c.id WHERE o.id IS NULL",
  },
  {
    pattern: / (exists|in|= any|= some) \( select /,
    name: "EXISTS, IN or ANY with a subquery",
    advice: "join the subquery's distinct values",
    example: "SELECT c.id, c.name FROM customers c JOIN (SELECT DISTINCT customer FROM orders) o ON o.customer = c.id",
  },
  {
    pattern: / (lateral|cross apply|outer apply) \( select /,
    advice: "rank or group the subquery by the joined column, and join it",
    example:
      "SELECT c.id, o.amount FROM customers c JOIN (SELECT DISTINCT ON (customer) customer, amount FROM orders ORDER BY customer, amount DESC) o ON o.customer = c.id",
  },
  {
    pattern: /(?<! (from|join|union all|union|as|materialized|\()) (\( ){1,9}select /,
    name: "a subquery as a value",
    advice:
      "group it by the column that it shares with the outer query, and join it. If it shares none, make it a view of its own, and read that first",
    example:
      "SELECT c.id, coalesce(o.n, 0) AS n FROM customers c LEFT JOIN (SELECT customer, count(*) AS n FROM orders GROUP BY customer) o ON o.customer = c.id",
  },
  {
    pattern: / right( outer)? join /,
    name: "RIGHT JOIN",
    advice: "swap the tables and use LEFT JOIN",
    example: "SELECT c.name, o.amount FROM customers c LEFT JOIN orders o ON o.customer = c.id",
  },
  {
    pattern: / \( \+ \) /,
    name: "the outer join operator (+)",
    advice: "use LEFT JOIN",
    example: "SELECT c.name, o.amount FROM customers c LEFT JOIN orders o ON o.customer = c.id",
  },
  {
    pattern: / full( outer)? join /,
    name: "FULL JOIN",
    advice:
      "read two views, a LEFT JOIN and the other table's unmatched rows. Both leave out rows whose joined column is null",
    example:
      "SELECT c.name, o.amount FROM customers c LEFT JOIN orders o ON o.customer = c.id; CREATE MATERIALIZED VIEW unmatched AS SELECT o.amount FROM orders o LEFT JOIN customers c ON o.customer = c.id WHERE c.id IS NULL",
  },
  {
    pattern: / natural( \w+){0,2} join /,
    name: "NATURAL JOIN",
    advice: "name the columns with USING",
    example: "SELECT name, amount FROM customers JOIN orders USING (id)",
  },
  {
    pattern: / from (\( ){1,9}(?!select )\w+( \. \w+)?( \w+){0,4} join /,
    name: "a join in parentheses",
    advice: "remove them",
    example: "SELECT name, amount FROM orders o JOIN customers c ON o.customer = c.id",
  },
  { pattern: / (minus) (\( )?select /, advice: "group a UNION ALL", example: `${BOTH_SIDES} HAVING max(side) = 1` },
  {
    pattern: / (rollup|cube|grouping sets) \(/,
    advice: "group by all the columns, and add up the groups when reading, or create a view for each grouping",
    example:
      "SELECT customer, status, count(*) AS n FROM orders GROUP BY customer, status; SELECT sum(n) FROM v WHERE customer = 1",
  },
  {
    pattern: /\. \* , \w+ \. \* /,
    name: "several stars",
    advice: "list the other table's columns",
    example: "SELECT o.*, c.name FROM orders o JOIN customers c ON o.customer = c.id",
  },
  {
    pattern: / (pivot) \(/,
    advice: "write an aggregate with FILTER for each column",
    example: "SELECT customer, count(*) FILTER (WHERE status = 'open') AS open FROM orders GROUP BY customer",
  },
  {
    pattern: / (keep) \(/,
    advice: "use min_by or max_by",
    example: "SELECT customer, max_by(amount, at) AS latest FROM orders GROUP BY customer",
  },
  {
    pattern: /(?<! limit _) offset _ (?!(rows? )?fetch )| limit (all|_ ,) | _ percent rows? /,
    name: "this form of LIMIT or OFFSET",
    advice: "give a number of rows, and then any offset",
    example: "SELECT id, amount FROM orders ORDER BY amount DESC LIMIT 3 OFFSET 2",
  },
  {
    pattern: / (rownum) /,
    advice: "use ORDER BY and LIMIT",
    example: "SELECT id, amount FROM orders ORDER BY amount DESC LIMIT 3",
  },
  {
    pattern: / (tablesample|sample(?= \()) /,
    advice: "select rows by their token",
    example: "SELECT * FROM orders WHERE token(id) % 2 = 0",
  },
  {
    pattern: / (values|generate_series) \(/,
    advice: "store the rows in a table, and select from that",
    example: "SELECT * FROM orders WHERE paid",
  },
  {
    pattern: / (for update|with read only|with check option|tablespace|nologging|on prebuilt table|using heap) /,
    advice: "remove the clause",
    example: "SELECT * FROM orders WHERE paid",
  },
]

/** Examples for the errors that the parser and the compiler raise by name. */
export const EXAMPLES_BY_MESSAGE: readonly (readonly [RegExp, Refusal["example"]])[] = [
  [
    /^Materialized views cannot have UNION/,
    "SELECT DISTINCT id FROM (SELECT id FROM customers UNION ALL SELECT customer FROM orders)",
  ],
  [/^Materialized views cannot have INTERSECT/, `${BOTH_SIDES} HAVING min(side) = 1 AND max(side) = 2`],
  [/^Materialized views cannot have EXCEPT/, `${BOTH_SIDES} HAVING max(side) = 1`],
  [
    /^The join of \S+ needs an equality with another/,
    "SELECT name, amount FROM (SELECT name, 1 AS k FROM customers) c JOIN (SELECT amount, 1 AS k FROM orders) o ON c.k = o.k",
  ],
  [/^Cannot cast to (?!json|char)/, "SELECT id, CAST(amount AS decimal) AS exact FROM orders"],
  [/^INTERVAL takes/, "SELECT id, at + INTERVAL '1 hour 30 minutes' AS due FROM orders"],
  [/^The column list of/, "SELECT customer AS buyer, count(*) AS n FROM orders GROUP BY customer"],
  [/^LIMIT in a materialized view needs/, "SELECT id, amount FROM orders ORDER BY amount DESC LIMIT 3"],
  [
    /^ORDER BY in a materialized view needs/,
    "SELECT customer, at, id FROM orders PRIMARY KEY (customer, at, id) WITH CLUSTERING ORDER BY (at DESC, id ASC)",
  ],
  [
    /^Materialized views cannot compute with the current time|^A materialized view cannot keep a value that changes/,
    "SELECT id FROM orders WHERE at < now() - INTERVAL '7 days'",
  ],
]
