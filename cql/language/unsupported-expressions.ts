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
    pattern: / (group_concat|listagg|json_group_array|json_arrayagg) \(/,
    advice: "use string_agg, array_agg or json_agg",
    example: "SELECT customer, string_agg(status, ', ' ORDER BY at) AS statuses FROM orders GROUP BY customer",
  },
  {
    pattern: / (first|last|argmin|argmax|arg_min|arg_max) \(/,
    advice: "use min_by or max_by",
    example: "SELECT customer, max_by(status, at) AS latest FROM orders GROUP BY customer",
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
    pattern: / (glob|regexp|rlike) _ /,
    advice: "use LIKE or ~",
    example: "SELECT id FROM orders WHERE status ~ '^op'",
  },
  {
    pattern: / collate (?!(?:pg_catalog \. )?(?:C|POSIX|default|ucs_basic) )\w/,
    name: 'COLLATE other than "C"',
    advice: "text is compared by code point, so use lower to ignore case",
    example: "SELECT id FROM orders WHERE lower(status) = 'open'",
  },
  {
    pattern: / (jsonb_path_\w+ \(|@ \?|: : jsonpath|json_(table|query|value|exists) \() /,
    name: "jsonpath",
    advice: "use ->, #> and @>",
    example: "SELECT id, to_jsonb(details) #>> ARRAY['colour'] AS colour FROM orders",
  },
  {
    pattern: / (jsonb?_(?:to|populate)_record(?:set)?) \(/,
    advice: "select each field with ->>, or write FROM jsonb_to_record(doc) AS r (a int)",
    example: "SELECT id, to_jsonb(details) ->> 'colour' AS colour FROM orders",
  },
  {
    pattern:
      / ((xml(agg|comment|concat|element|exists|forest|parse|pi|root|serialize|table)|xpath(_exists)?) \(|: : xml) /,
    name: "XML",
    advice: "use JSON or a regular expression",
    example: "SELECT id, json_build_object('status', status) AS document FROM orders",
  },
  {
    pattern:
      / ((\w*to_ts(vector|query)|ts_(rank|rank_cd|headline)|setweight) \(|@ @|: : (tsvector|tsquery|regconfig)) /,
    name: "full-text search",
    advice: "use ILIKE or ~*, or split the text into words",
    example: "SELECT id, regexp_split_to_array(lower(note), ' +') AS words FROM orders",
  },
  {
    pattern:
      / ((int[48]|num|ts|tstz|date)(multi)?range \(|: : (int[48]|num|ts|tstz|date)(multi)?range|- \| -|overlaps \() /,
    name: "ranges or OVERLAPS",
    advice: "compare the bounds",
    example: "SELECT id FROM orders WHERE quantity >= 1 AND quantity < 5",
  },
  {
    pattern:
      / ((st_\w+|point|box|circle|polygon) \(|: : (public \. )?(geometry|geography|point|box|circle|polygon)|< ->) /,
    name: "geometry",
    advice: "compute with the coordinates",
    example: "SELECT id, sqrt(amount ^ 2 + quantity ^ 2) AS distance FROM orders",
  },
  {
    pattern: / (between symmetric) /,
    advice: "order the bounds with least and greatest",
    example: "SELECT id FROM orders WHERE quantity BETWEEN least(id, 3) AND greatest(id, 3)",
  },
  {
    pattern: / operator \( \w+ \. [^\w(]/,
    name: "OPERATOR(...)",
    advice: "write a built-in operator by itself",
    example: "SELECT id FROM orders WHERE status = 'open'",
  },
  {
    pattern: / = = /,
    name: "the operator ==",
    advice: "write =",
    example: "SELECT id FROM orders WHERE status = 'open' AND note IS NOT NULL",
  },
  {
    pattern: / ` /,
    name: "names in backticks",
    advice: "use double quotes",
    example: 'SELECT "id", "status" FROM orders',
  },
]
