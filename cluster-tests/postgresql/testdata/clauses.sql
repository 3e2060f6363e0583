-- Joins as a tree
SELECT c.name, p.category, o.id FROM customers c LEFT JOIN (orders o JOIN products p ON p.id = o.product AND p.stock > 0) ON o.customer = c.id
SELECT c.id, o.shop, p.cost, q.title FROM (customers c FULL JOIN posts q ON q.score = c.rate) LEFT JOIN (products p RIGHT JOIN orders o ON p.id = o.product) ON o.customer = c.id
SELECT c.id, p.stock, o.status FROM customers c, orders o RIGHT JOIN products p ON p.id = o.product WHERE c.id = p.id
SELECT c.name, d.country, p.category FROM customers c, customers d JOIN products p USING (id) WHERE c.rate = d.rate
SELECT j.id, j.name, count(o.id) AS n FROM (customers JOIN products USING (id)) j LEFT JOIN orders o ON o.customer = j.id GROUP BY 1, 2
SELECT c.id, p.cost FROM customers c LEFT JOIN orders o JOIN (products p LEFT JOIN customers d ON d.id = p.id) ON p.id = o.product ON o.customer = c.id AND d.rate > 0
SELECT a.id, b.id AS twin FROM orders a JOIN orders b USING (customer, product, quantity, status, paid, at)
SELECT a.id, b.id AS twin FROM orders a LEFT JOIN orders b USING (customer, product, quantity, status, paid, at)
SELECT a.id, j.name FROM customers a, customers b, customers c, customers d, customers e, customers f, customers g, customers h, customers i, customers j WHERE a.id = j.id AND b.id = j.id AND c.id = j.id AND d.id = j.id AND e.id = j.id AND f.id = j.id AND g.id = j.id AND h.id = j.id AND i.id = j.id
SELECT t0.id, t1.rate FROM products t0 LEFT JOIN customers t1 ON concat(t0.category, t0.category) = concat(t1.name, t1.name) WHERE t1.name < t1.country
-- Stars, column lists and whole rows
SELECT s.*, 1 AS one, c.* FROM (SELECT customer, count(*) AS n FROM orders GROUP BY 1) s JOIN customers c ON c.id = s.customer
SELECT * FROM (SELECT 3 AS goal) g CROSS JOIN customers
SELECT name, category FROM (SELECT c.*, p.* FROM customers c JOIN products p ON p.stock = c.rate) s
SELECT x.a, x.b, x.rate FROM customers x (a, b)
SELECT a, b FROM (SELECT c.id, p.id FROM customers c JOIN products p ON p.stock = c.rate UNION SELECT id, id FROM products) s (a, b)
WITH spare AS (SELECT * FROM products) SELECT id FROM customers c WHERE EXISTS (SELECT FROM orders WHERE customer = c.id)
SELECT c.id, count(o.*) AS n, count(s) AS m, count(DISTINCT p.*) AS k FROM customers c LEFT JOIN orders o ON o.customer = c.id LEFT JOIN (SELECT score FROM posts) s ON s.score = c.rate LEFT JOIN products p ON p.id = o.product GROUP BY c.id
SELECT o.id, c IS NULL AS lacks, c IS NOT NULL AS whole FROM orders o LEFT JOIN customers c ON c.id = o.quantity
SELECT o.id, to_jsonb(c)::text AS doc, row_to_json(c)::text AS plain FROM orders o LEFT JOIN customers c ON c.id = o.quantity
SELECT c.id, (SELECT jsonb_agg(s) FROM (SELECT shop, id, status FROM orders WHERE customer = c.id ORDER BY id DESC, shop) s)::text AS docs FROM customers c
SELECT id, rate FROM customers ORDER BY rate, id OFFSET 2
SELECT id FROM (SELECT id FROM customers OFFSET 0) s LIMIT ALL
-- Functions and VALUES in FROM
SELECT p.id, t.tag FROM posts p LEFT JOIN LATERAL unnest(p.tags) t (tag) ON true
SELECT p.id, p.tags, t.tag, t.n::int FROM posts p LEFT JOIN unnest(p.tags) WITH ORDINALITY t (tag, n) ON true
SELECT p.author, count(m) AS n FROM posts p JOIN customers c ON c.id = p.author LEFT JOIN unnest(p.marks) m ON m > c.rate GROUP BY 1
SELECT p.id, m FROM posts p JOIN unnest(p.frozen_marks) m ON m <> p.score
SELECT p.id, tags.tags FROM posts p, unnest(p.tags) tags
SELECT sum(x) AS total, count(x) AS n, count(*) AS m FROM orders, unnest(ARRAY[quantity, customer]) x
SELECT n, count(o.id) AS m FROM generate_series(0, 8, 2) n LEFT JOIN orders o ON o.quantity = n GROUP BY n
SELECT c.id, n FROM customers c, generate_series(1, c.rate) n
SELECT d::date::text AS day, count(o.id) AS n FROM generate_series((SELECT min(at) FROM orders), (SELECT max(at) FROM orders), interval '20 days') d LEFT JOIN orders o ON o.at::date = d::date GROUP BY 1
SELECT c.id, d FROM generate_series(current_date - 2, current_date, interval '1 day') d CROSS JOIN customers c
SELECT c.id, f.fee FROM customers c LEFT JOIN (VALUES ('a', 1), ('b', 2.5), ('b', NULL), (NULL, 4)) f (country, fee) USING (country)
SELECT o.id, v.k, v.x FROM orders o CROSS JOIN LATERAL (VALUES ('q', o.quantity), ('c', o.customer)) v (k, x)
SELECT id FROM customers WHERE rate IN (VALUES (1), (2)) UNION ALL VALUES (70), (80)
SELECT c.id, l FROM customers c, lower(c.name) l
SELECT p.id, x.a, x.b FROM posts p, unnest(p.frozen_marks, ARRAY[p.score, 1]) x (a, b)
SELECT id, unnest(ARRAY['q', 'c']) AS k, unnest(ARRAY[quantity, customer]) AS x FROM orders
SELECT shop, unnest(array_agg(quantity)) AS q, count(*) AS n FROM orders GROUP BY shop
SELECT c.id, s.n FROM (SELECT generate_series(1, 3) AS n) s JOIN customers c ON c.rate = s.n
SELECT id FROM posts p WHERE EXISTS (SELECT 1 FROM unnest(p.tags) t WHERE t LIKE 'a%')
SELECT x, count(*) AS n FROM orders o JOIN products p ON p.id = o.product, unnest(ARRAY[o.price, p.cost]) x GROUP BY x
SELECT c.id, x FROM (SELECT customer, array_agg(price) AS l FROM orders GROUP BY 1) s CROSS JOIN unnest(l) x JOIN customers c ON c.id = s.customer
SELECT o.id, p.cost, e.key, e.n FROM orders o CROSS JOIN jsonb_each(to_jsonb(o) - 'at' - 'price') WITH ORDINALITY e (key, value, n) JOIN products p ON p.id = o.product
SELECT c.id, string_agg(n::text, '') AS s FROM customers c JOIN products p ON p.id = c.id, generate_series(3, 1 - p.id % 2, -1) n GROUP BY c.id
SELECT p.author, p.id, array_agg(m) AS l FROM posts p LEFT JOIN unnest(p.marks) m ON true GROUP BY 1, 2
SELECT p.author, p.id, array_agg(m) AS l FROM (SELECT author, id, unnest(frozen_marks) AS m FROM posts) p GROUP BY 1, 2
SELECT unnest(tags) AS t, count(*) AS n FROM posts GROUP BY ROLLUP(1)
SELECT id, (SELECT max(x) FROM (VALUES (quantity),(customer),(product)) v(x)) AS m FROM orders
SELECT id, ARRAY(SELECT DISTINCT unnest(marks) ORDER BY 1) AS m FROM posts
SELECT m, count(o.id) AS n FROM generate_series(date_trunc('day', now()) - interval '2 days', now(), '1 day') m LEFT JOIN orders o ON o.at >= m GROUP BY m
SELECT (current_date - n)::text AS d, count(o.id) AS c FROM generate_series(0,3) n LEFT JOIN orders o ON o.at::date = current_date - n GROUP BY 1
SELECT generate_series(min(id), max(id)) AS n FROM orders EXCEPT SELECT id FROM customers
SELECT id, e ->> 'a' AS a FROM customers, jsonb_array_elements(jsonb_build_array(jsonb_build_object('a', name), '{}'::jsonb)) e
SELECT c.id, x.a FROM customers c, jsonb_to_record(jsonb_build_object('a', rate)) AS x(a int)
SELECT row_number() OVER () AS r, a FROM (VALUES ('z'),('b'),('c')) v(a) WHERE EXISTS (SELECT 1 FROM orders)
SELECT c.id, to_jsonb(array_agg(d ORDER BY d.id))::text AS j FROM customers c JOIN customers d ON d.id > c.rate GROUP BY c.id
SELECT c.id, x.a, x.b::text FROM customers c, jsonb_to_recordset(jsonb_build_array(jsonb_build_object('a', rate, 'b', name), '{}'::jsonb)) AS x (a int, b jsonb)
SELECT c.id, d FROM customers c, generate_series(current_date - interval '22 hours 30 minutes', now(), interval '1 day') d
SELECT id, (SELECT jsonb_agg(e) FROM jsonb_array_elements(to_jsonb(marks)) e)::text AS j FROM posts
SELECT c.id, count(x.*) AS n FROM customers c LEFT JOIN jsonb_each_text(jsonb_build_object('a', name)) x ON true GROUP BY 1
SELECT c.id, to_jsonb(x)::text AS n FROM customers c, jsonb_each_text(jsonb_build_object('a', name)) x
SELECT c.id, to_jsonb(x)::text AS n FROM customers c, jsonb_to_recordset(jsonb_build_array(jsonb_build_object('a', 1))) x (a int, b int)
SELECT c.id, to_jsonb(x)::text AS n FROM customers c, unnest(ARRAY[1, 2], ARRAY[rate]) x (a, b)
SELECT c.id, x.a, x.b FROM customers c LEFT JOIN unnest(ARRAY[1, 2], ARRAY[rate]) x (a, b) ON x.a > 5
SELECT c.id, to_jsonb(x)::text AS j FROM customers c, jsonb_to_record(jsonb_build_object('a', rate)) x (a int, b int)
-- The order of a subquery
SELECT c.id, ARRAY(SELECT o.quantity FROM orders o WHERE o.customer = c.id ORDER BY o.id DESC, o.shop) FROM customers c
SELECT c.id, ARRAY(SELECT DISTINCT o.status FROM orders o WHERE o.customer = c.id ORDER BY 1 DESC LIMIT 2) AS l FROM customers c
SELECT id, ARRAY(SELECT m + 1 FROM unnest(marks) m) AS l, ARRAY(SELECT unnest(frozen_marks)) AS k FROM posts
SELECT string_agg(status, '>') AS path FROM (SELECT * FROM (SELECT status FROM orders ORDER BY at DESC, shop, id) a) b
SELECT id, row_number() OVER () AS n, lag(id) OVER () AS before, rank() OVER () AS r, sum(id) OVER () AS s, last_value(id) OVER () AS l FROM (SELECT id FROM customers ORDER BY rate DESC, id DESC) s
SELECT DISTINCT ON (shop) id FROM (SELECT * FROM orders ORDER BY shop, quantity DESC, id) s
SELECT id FROM (SELECT id FROM customers ORDER BY rate DESC, id) s LIMIT 2
SELECT p.author, p.id, array_agg(m) AS l FROM posts p, unnest(p.marks) m GROUP BY p.author, p.id
-- Groups and grouping sets
SELECT shop, id FROM orders WHERE EXISTS (SELECT 1 FROM customers) GROUP BY shop, id HAVING min(id) > 3 AND (max(shop) = 0 OR max(id) < 2)
SELECT status, sum(quantity) AS q FROM orders GROUP BY ROLLUP (status)
SELECT status, paid, grouping(status, paid) AS level, count(*) AS n, count(status) AS m FROM orders GROUP BY ROLLUP (status, paid)
SELECT coalesce(c.country, 'all') AS country, o.quantity % 2 AS odd, o.paid, o.shop, count(DISTINCT o.product) AS n FROM orders o JOIN customers c ON c.id = o.customer GROUP BY CUBE (c.country, 2, (o.paid, o.shop)) HAVING count(*) > 1
SELECT shop, status, count(*) AS n FROM orders WHERE quantity > 100 GROUP BY GROUPING SETS ((shop), (status), (), ())
SELECT shop, status, rank() OVER (PARTITION BY grouping(status) ORDER BY count(*)) AS r FROM orders GROUP BY shop, GROUPING SETS (status, status, ())
SELECT shop, paid FROM orders GROUP BY DISTINCT ROLLUP (shop, paid), ROLLUP (shop) ORDER BY 1 NULLS FIRST, 2 LIMIT 5
SELECT c.id, c.name, o.paid, count(*) AS n FROM customers c JOIN orders o ON o.customer = c.id GROUP BY c.id, ROLLUP (o.paid)
SELECT c.id, s.* FROM customers c, LATERAL (SELECT paid, shop, count(*) AS n FROM orders WHERE customer = c.id GROUP BY ROLLUP (paid, shop)) s
-- Columns that would fail in rows that the outer query does not need
WITH g AS (SELECT id, sum(id) AS n, 100 / sum(id) AS rate FROM orders GROUP BY id) SELECT id, rate FROM g WHERE n > 0
SELECT c.name, s.share FROM customers c LEFT JOIN (SELECT customer, id, 10 / id AS share, 1 / (shop - shop) AS unused FROM orders) s ON s.customer = c.id AND s.id <> 0
-- Keys that are computed from arrays with nulls, or from windows
SELECT shop, count(DISTINCT (ARRAY[id, product])[1]) AS a, count(DISTINCT ARRAY[quantity, product]) AS b FROM orders GROUP BY shop
SELECT c.id, count(DISTINCT ARRAY[o.quantity, o.product]) AS n FROM customers c JOIN orders o ON o.shop = c.id GROUP BY c.id
SELECT o.id, c.name FROM orders o JOIN customers c ON (ARRAY[o.shop, o.product])[1] = c.id
SELECT a.id, b.shop FROM orders a JOIN orders b ON ARRAY[a.quantity, a.product] = ARRAY[b.quantity, b.product]
SELECT (ARRAY[id, product])[1] AS k, count(*) AS n FROM orders WHERE (ARRAY[id, product])[1] >= 0 GROUP BY 1
SELECT DISTINCT ON (rank() OVER (ORDER BY shop)) shop, id FROM orders ORDER BY rank() OVER (ORDER BY shop), id
SELECT name FROM (SELECT name, rank() OVER (ORDER BY rate) AS r FROM customers) q WHERE r < 1
