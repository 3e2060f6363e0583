// The SQL functions and operators that views lack, and what to write instead.
import type { Refusal } from "./unsupported-clauses.ts"

/** The first match wins. */
export const UNSUPPORTED_EXPRESSIONS: readonly Refusal[] = [
  {
    pattern: / (percentile|median) \(/,
    advice: "use percentile_cont",
    example:
      "SELECT customer, percentile_cont(0.5) WITHIN GROUP (ORDER BY amount) AS median FROM orders GROUP BY customer",
  },
  {
    pattern: / (group_concat|listagg|jsonb?_agg|json_group_array|json_arrayagg) \(/,
    advice: "use string_agg or array_agg",
    example: "SELECT customer, string_agg(status, ', ' ORDER BY at) AS statuses FROM orders GROUP BY customer",
  },
  {
    pattern: / (approx_count_distinct) \(/,
    advice: "use count(DISTINCT)",
    example: "SELECT status, count(DISTINCT customer) AS n FROM orders GROUP BY status",
  },
  {
    pattern: / (total|corr|covar_pop|covar_samp|regr_\w+) \(/,
    advice: "compute it from sum, avg and stddev_pop",
    example:
      "SELECT customer, sum(amount) AS total, avg(amount * quantity) - avg(amount) * avg(quantity::double) AS covariance FROM orders GROUP BY customer",
  },
  {
    pattern: / (julianday|datediff|unixepoch) \(/,
    advice: "subtract the times, and extract the seconds",
    example: "SELECT id, EXTRACT(epoch FROM at - DATE '2024-01-01') / 86400 AS days FROM orders",
  },
  {
    pattern: / (nvl|ifnull) \(/,
    advice: "use coalesce",
    example: "SELECT id, coalesce(note, 'none') AS remark FROM orders",
  },
  {
    pattern: / (iif|decode|nvl2) \(/,
    advice: "use CASE",
    example: "SELECT id, CASE WHEN status = 'open' THEN 1 ELSE 0 END AS n FROM orders",
  },
  {
    pattern: / (strftime|datetime|time_bucket) \(/,
    advice: "use to_char, date_trunc or floor",
    example:
      "SELECT id, to_char(at, 'YYYY-MM') AS month, date_trunc('day', at) AS day, floor(at, 5m) AS bucket FROM orders",
  },
  {
    pattern: /(?<! (?:next|with)) (sysdate|systimestamp) (?!\()/,
    advice: "use now()",
    example: "SELECT id FROM orders WHERE at < now() - INTERVAL '7 days'",
  },
  {
    pattern: / (to_number) \(/,
    advice: "use CAST",
    example: "SELECT id, CAST('1' || quantity AS decimal) AS n FROM orders",
  },
  {
    pattern: / select all (?!from )[\w*]/,
    name: "SELECT ALL",
    advice: "remove ALL",
    example: "SELECT id, quantity FROM orders",
  },
  {
    pattern: / (similar to|(glob|regexp) _|regexp_(?!like|replace)\w+ \() /,
    name: "SIMILAR TO, GLOB, REGEXP or this function on regular expressions",
    advice: "use LIKE, ~, regexp_replace or substring(text FROM pattern)",
    example: "SELECT id FROM orders WHERE status ~ '^op'",
  },
  {
    pattern: / (collate) \w/,
    advice: "text is compared by code point, so use lower to ignore case",
    example: "SELECT id FROM orders WHERE lower(status) = 'open'",
  },
  {
    pattern: / (- >|jsonb?_\w+ \(|: : jsonb?) /,
    name: "JSON operators or functions",
    advice: "store the fields in columns, a map or a user-defined type",
    example: "SELECT id, details['colour'] AS colour FROM orders",
  },
  {
    pattern: / array \( /,
    name: "ARRAY(...)",
    advice: "use array_agg in the subquery",
    example: "SELECT id, (SELECT array_agg(o.id) FROM orders o WHERE o.customer = c.id) AS ids FROM customers c",
  },
  {
    pattern: / @ /,
    name: "<@ or @",
    advice: "use IN for a list of values, and CONTAINS for a collection",
    example: "SELECT id FROM orders WHERE status IN ('open', 'sent') AND tags CONTAINS 'gift'",
  },
  {
    pattern: / (= =|isnull|notnull) /,
    name: "==, ISNULL or NOTNULL",
    advice: "write =, IS NULL or IS NOT NULL",
    example: "SELECT id FROM orders WHERE status = 'open' AND note IS NOT NULL",
  },
  {
    pattern: / ([&|#]) /,
    advice: "use arithmetic, or store the result in a column",
    example: "SELECT id, quantity * quantity AS square, quantity % 2 AS low_bit FROM orders",
  },
  {
    pattern: / ` /,
    name: "names in backticks",
    advice: "use double quotes",
    example: 'SELECT "id", "status" FROM orders',
  },
]
