// View definitions as they are written for PostgreSQL, SQLite and Oracle. Each is a query or a whole statement.

/** A definition, and the same query for SQLite if that differs. */
export const ACCEPTED: readonly (readonly [string, string?])[] = [
  ["WITH t (customer, n) AS (SELECT customer, count(*) FROM orders GROUP BY 1) SELECT * FROM t WHERE n > 1"],
  ["SELECT DISTINCT count(*) AS n FROM orders GROUP BY customer"],
  ["SELECT id, amount FROM orders ORDER BY quantity DESC"],
  ["SELECT id, quantity::text AS q FROM orders", "SELECT id, CAST(quantity AS text) AS q FROM orders"],
  [
    "SELECT id, (quantity)::float8 / 2 AS q, -o.quantity::int8 AS r FROM orders o",
    "SELECT id, quantity / 2.0 AS q, -quantity AS r FROM orders",
  ],
  [
    "SELECT customer, sum(quantity)::numeric::text AS q FROM orders GROUP BY 1 HAVING count(*)::integer > 1",
    "SELECT customer, sum(quantity) || '' AS q FROM orders GROUP BY 1 HAVING count(*) > 1",
  ],
  [
    "SELECT at::date AS day, count(*) AS n FROM orders GROUP BY at::date",
    "SELECT date(at / 1000, 'unixepoch') AS day, count(*) AS n FROM orders GROUP BY 1",
  ],
  [
    "SELECT id FROM orders WHERE at >= '1970-01-03'::timestamptz AND status = 'open'::text",
    "SELECT id FROM orders WHERE at >= 172800000 AND status = 'open'",
  ],
  [
    "SELECT id FROM orders WHERE amount > (2)::double precision AND quantity > 1::integer",
    "SELECT id FROM orders WHERE amount > 2 AND quantity > 1",
  ],
  ["SELECT id, NULL::integer AS n FROM orders", "SELECT id, NULL AS n FROM orders"],
  [
    "SELECT id, CAST(amount AS integer) AS n FROM orders",
    "SELECT id, iif(amount - floor(amount) = 0.5, 2 * round(amount / 2), round(amount)) AS n FROM orders",
  ],
  ["SELECT id, CAST(quantity AS double precision) / 2 AS a, CAST(quantity AS real) AS b FROM orders"],
  ["SELECT id, CAST(amount AS number) AS a, CAST(id AS character varying) AS b FROM orders"],
  ["SELECT id, CAST(at AS timestamp with time zone) AS t FROM orders"],
  ["SELECT id, at + INTERVAL '1 day 2 hours' AS due FROM orders", "SELECT id, at + 93600000 AS due FROM orders"],
  ["SELECT id, at - INTERVAL '5' MINUTE AS due FROM orders", "SELECT id, at - 300000 AS due FROM orders"],
  [
    "SELECT id, window_end FROM tumble(orders, at, INTERVAL '1' DAY)",
    "SELECT id, at + 86400000 AS window_end FROM orders",
  ],
  ["WITH p AS (SELECT * FROM orders WHERE paid) SELECT p.id FROM p"],
  ["WITH orders AS (SELECT * FROM orders WHERE paid) SELECT id FROM orders", "SELECT id FROM orders WHERE paid"],
  [
    "WITH a AS MATERIALIZED (SELECT * FROM orders WHERE paid), b AS (SELECT * FROM a WHERE id > 2) SELECT x.id FROM b x",
  ],
  [
    "WITH t AS (SELECT customer, count(*) AS n FROM orders GROUP BY customer) SELECT name, t.n FROM customers c JOIN t ON t.customer = c.id",
  ],
  [
    "WITH t AS (SELECT customer, count(*) AS n FROM orders GROUP BY customer) SELECT t.customer AS a, u.customer AS b FROM t JOIN t u ON t.n = u.n",
  ],
  [
    "WITH r AS (SELECT id, rank() OVER (PARTITION BY customer ORDER BY amount) AS n FROM orders) SELECT id FROM r WHERE n = 1",
  ],
  ["SELECT id, sum(amount) OVER (PARTITION BY customer) AS total FROM orders"],
  ["SELECT id, rank() OVER w AS place FROM orders WINDOW w AS (ORDER BY amount)"],
  ["SELECT id, note FROM orders ORDER BY note DESC NULLS LAST, id LIMIT 4"],
  ["SELECT DISTINCT customer, first_value(amount) OVER (PARTITION BY customer ORDER BY id DESC) AS latest FROM orders"],
  ["WITH t AS (SELECT customer, count(*) AS n FROM orders GROUP BY customer) SELECT * FROM t"],
  ["WITH customers AS (SELECT customer, count(*) AS n FROM orders GROUP BY customer) SELECT * FROM customers"],
  ["WITH t AS (SELECT * FROM customers) SELECT t.*, u.name AS other FROM t JOIN t u ON t.id = u.id"],
  ["WITH p AS (SELECT id FROM orders WHERE paid) SELECT id FROM p UNION ALL SELECT id FROM customers"],
  [
    "WITH p AS (SELECT * FROM orders WHERE paid) SELECT id FROM (WITH p AS (SELECT * FROM p WHERE id > 2) SELECT * FROM p)",
    "SELECT id FROM orders WHERE paid AND id > 2",
  ],
  [
    "CREATE MATERIALIZED VIEW v (buyer, n) AS SELECT customer, count(*) FROM orders GROUP BY customer",
    "SELECT customer AS buyer, count(*) AS n FROM orders GROUP BY 1",
  ],
  [
    "CREATE MATERIALIZED VIEW v (id, state) AS SELECT id, status FROM orders PRIMARY KEY (state, id)",
    "SELECT id, status AS state FROM orders",
  ],
  [
    "CREATE MATERIALIZED VIEW v (name, amount) BUILD IMMEDIATE AS SELECT c.name, sum(amount) FROM orders o JOIN customers c ON o.customer = c.id GROUP BY c.name",
    "SELECT name, sum(amount) AS amount FROM orders JOIN customers c ON customer = c.id GROUP BY 1",
  ],
  [
    "CREATE MATERIALIZED VIEW v (state) AS SELECT DISTINCT status FROM orders",
    "SELECT DISTINCT status AS state FROM orders",
  ],
  [
    "CREATE MATERIALIZED VIEW v (quantity, n) AS SELECT o.amount, o.id FROM orders o ORDER BY o.id DESC LIMIT 2",
    "SELECT amount AS quantity, id AS n FROM orders ORDER BY id DESC LIMIT 2",
  ],
  [
    "SELECT name, amount FROM orders o JOIN customers c ON o.customer = c.id WITH DATA",
    "SELECT name, amount FROM orders JOIN customers c ON customer = c.id",
  ],
  ["SELECT id FROM orders ORDER BY amount LIMIT 2 OFFSET 1"],
  [
    "SELECT id, amount FROM orders ORDER BY 2 DESC FETCH FIRST 2 ROWS ONLY",
    "SELECT id, amount FROM orders ORDER BY 2 DESC LIMIT 2",
  ],
  ["SELECT name, amount FROM orders o CROSS JOIN customers c WHERE o.customer = c.id"],
  ["SELECT id, name FROM customers c WHERE EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id)"],
  ["SELECT id, name FROM customers WHERE id IN (SELECT customer FROM orders)"],
  ["SELECT id, name FROM customers c WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id)"],
  ["SELECT id, name FROM customers WHERE id NOT IN (SELECT customer FROM orders)"],
  ["SELECT id, (SELECT count(*) FROM orders o WHERE o.customer = c.id) AS n FROM customers c"],
  ["SELECT name, amount FROM orders o RIGHT JOIN customers c ON o.customer = c.id"],
  ["SELECT name, amount FROM customers CROSS JOIN orders"],
  ["SELECT name, amount FROM customers NATURAL JOIN orders"],
  ["SELECT id FROM customers UNION SELECT customer FROM orders"],
  ["SELECT id FROM customers INTERSECT SELECT customer FROM orders"],
  ["SELECT id FROM customers EXCEPT SELECT customer FROM orders"],
  ["SELECT id FROM orders WHERE amount > (SELECT avg(amount) FROM orders)"],
  ["SELECT name, amount FROM orders o FULL OUTER JOIN customers c ON o.customer = c.id"],
  [
    "SELECT id FROM customers UNION DISTINCT SELECT customer FROM orders",
    "SELECT id FROM customers UNION SELECT customer FROM orders",
  ],
  ["SELECT name, amount FROM customers c JOIN orders o ON o.customer < c.id"],
]

/** Part of the error, and a definition. The error's example must return what SQLite returns for the definition. */
export const REWRITTEN: readonly (readonly [string, string])[] = [
  ["SELECT ALL", "SELECT ALL o.id, o.quantity FROM orders o"],
  ["TOTAL", "SELECT customer, total(amount) AS total FROM orders GROUP BY customer"],
  ["JULIANDAY", "SELECT id, julianday(at / 1000, 'unixepoch') - julianday('2024-01-01') AS days FROM orders"],
  ["LIMIT", "SELECT id, amount FROM orders ORDER BY amount DESC LIMIT 2, 3"],
  ["IFNULL", "SELECT id, ifnull(note, 'none') AS remark FROM orders"],
  ["IIF", "SELECT id, iif(status = 'open', 1, 0) AS n FROM orders"],
  ["STRFTIME", "SELECT id, strftime('%Y-%m', at / 1000, 'unixepoch') AS month FROM orders"],
  ["GLOB", "SELECT id FROM orders WHERE status GLOB 'op*'"],
  ["COLLATE", "SELECT id FROM orders WHERE status = 'OPEN' COLLATE NOCASE"],
  ["==", "SELECT id FROM orders WHERE status == 'open' AND note NOTNULL"],
  ["backticks", "SELECT `id`, `status` FROM orders"],
]

/** The same for definitions that SQLite lacks too, or that have no equivalent view. The example must have rows. */
export const REFUSED: readonly (readonly [string, string])[] = [
  ["CREATE VIEW", "CREATE VIEW v AS SELECT * FROM orders"],
  ["CREATE TEMP VIEW", "CREATE TEMP VIEW v AS SELECT * FROM orders"],
  ["OR REPLACE FORCE VIEW", "CREATE OR REPLACE FORCE VIEW v AS SELECT * FROM orders"],
  ["3 names for 2", "CREATE MATERIALIZED VIEW v (a, b, c) AS SELECT id, name FROM customers"],
  ["WITH READ ONLY", "SELECT * FROM orders WITH READ ONLY"],
  [
    "WITH RECURSIVE",
    "WITH RECURSIVE t AS (SELECT id FROM employees UNION ALL SELECT e.id FROM employees e JOIN t ON e.manager = t.id) SELECT * FROM t",
  ],
  ["CONNECT BY", "SELECT id FROM employees START WITH manager IS NULL CONNECT BY PRIOR id = manager"],
  ["CROSS APPLY", "SELECT c.id FROM customers c CROSS APPLY (SELECT * FROM orders WHERE customer = c.id) o"],
  ["(+)", "SELECT name, amount FROM orders o, customers c WHERE o.customer(+) = c.id"],
  ["cast to money", "SELECT id, amount::money FROM orders"],
  ["TO_NUMBER", "SELECT id, to_number(note) FROM orders"],
  ["MINUS", "SELECT id FROM customers MINUS SELECT customer FROM orders"],
  ["PIVOT", "SELECT * FROM orders PIVOT (count(*) FOR status IN ('open'))"],
  ["KEEP", "SELECT customer, max(amount) KEEP (DENSE_RANK LAST ORDER BY at) FROM orders GROUP BY customer"],
  ["ROWNUM", "SELECT id FROM orders WHERE ROWNUM <= 3"],
  ["TABLESAMPLE", "SELECT * FROM orders TABLESAMPLE SYSTEM (50)"],
  ["MEDIAN", "SELECT customer, median(amount) FROM orders GROUP BY customer"],
  ["GROUP_CONCAT", "SELECT customer, group_concat(status) FROM orders GROUP BY customer"],
  ["LAST", "SELECT customer, last(status, at) FROM orders GROUP BY customer"],
  ["APPROX_COUNT_DISTINCT", "SELECT approx_count_distinct(customer) FROM orders"],
  ["NVL", "SELECT id FROM orders WHERE nvl(quantity, 0) > 1"],
  ["DECODE", "SELECT id, decode(status, 'open', 1, 0) FROM orders"],
  ["SYSDATE", "SELECT id FROM orders WHERE at > SYSDATE - 7"],
  ["INTERVAL", "SELECT id, at + INTERVAL 'an hour' FROM orders"],
  ["changes continuously", "SELECT id, now() AS seen FROM orders"],
  ["STRFTIME", "SELECT id, strftime('%Y', at) FROM orders"],
  ["jsonpath", "SELECT id FROM orders WHERE note @? '$.colour'"],
  ["JSONB_TO_RECORD", "SELECT id, jsonb_to_record(note) FROM orders"],
  ["OPERATOR", "SELECT id FROM orders WHERE status OPERATOR(public.=) 'open'"],
  ["XML", "SELECT id, XMLELEMENT(NAME a, status) FROM orders"],
  ["full-text search", "SELECT id, to_tsvector(note) FROM orders"],
  ["ranges", "SELECT id FROM orders WHERE int4range(1, 5) @> quantity"],
  ["geometry", "SELECT id, note <-> status FROM orders"],
  ["BETWEEN SYMMETRIC", "SELECT id FROM orders WHERE quantity BETWEEN SYMMETRIC id AND 3"],
]
