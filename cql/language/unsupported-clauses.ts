// The SQL clauses that views lack, and what to write instead. foreign-sql.slow.test.ts runs every example.

export interface Refusal {
  /** Matches a definition's words and symbols, with spaces around each. Literals and quoted names appear as `_`. */
  readonly pattern: RegExp
  /** The feature. By default, it is the pattern's first group. */
  readonly name?: string
  readonly advice: string
  /** The query of a view `v`, and any statements that follow its creation. */
  readonly example: string
}

/** The first match wins. */
export const UNSUPPORTED_CLAUSES: readonly Refusal[] = [
  {
    pattern: / (with recursive|connect by) /,
    advice:
      "no view follows a path of any length, so join once for each level, or store each row's ancestors in a set and UNNEST it",
    example: "SELECT e.id, m.name AS manager_name FROM employees e JOIN employees m ON e.manager = m.id",
  },
  {
    pattern: / (cross apply|outer apply) \( select /,
    advice: "use CROSS JOIN LATERAL, or LEFT JOIN LATERAL with ON true",
    example:
      "SELECT c.id, o.amount FROM customers c CROSS JOIN LATERAL (SELECT amount FROM orders WHERE customer = c.id ORDER BY amount DESC LIMIT 1) o",
  },
  {
    pattern: / \( \+ \) /,
    name: "the outer join operator (+)",
    advice: "use LEFT JOIN",
    example: "SELECT c.name, o.amount FROM customers c LEFT JOIN orders o ON o.customer = c.id",
  },
  {
    pattern: / (minus) (\( )?select /,
    advice: "use EXCEPT",
    example: "SELECT id FROM customers EXCEPT SELECT customer FROM orders",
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
    pattern: / limit _ , | _ percent rows? /,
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
    pattern: / (on prebuilt table) /,
    advice: "a view stores where each row came from, which a table's rows do not say. Let the view build its own rows",
    example: "SELECT * FROM orders WHERE paid",
  },
  {
    pattern: / (for update) /,
    advice: "a view always equals its query, so it cannot be written or locked. Write to its table",
    example: "SELECT * FROM orders WHERE paid",
  },
  {
    pattern: / (with read only|with check option) /,
    advice: "remove the clause",
    example: "SELECT * FROM orders WHERE paid",
  },
]

/** Examples for the errors that the parser and the compiler raise by name. */
export const EXAMPLES_BY_MESSAGE: readonly (readonly [RegExp, Refusal["example"]])[] = [
  [/^Cannot cast to (?!json|char)/, "SELECT id, CAST(amount AS decimal) AS exact FROM orders"],
  [/^INTERVAL takes/, "SELECT id, at + INTERVAL '1 hour 30 minutes' AS due FROM orders"],
  [/^The column list of/, "SELECT customer AS buyer, count(*) AS n FROM orders GROUP BY customer"],
  [
    /^Materialized views cannot compute with the current time|^A materialized view cannot keep a value that changes/,
    "SELECT id FROM orders WHERE at < now() - INTERVAL '7 days'",
  ],
]
