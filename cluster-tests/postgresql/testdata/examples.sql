-- Views as applications write them, and spellings that the generator lacks. One query to a line.
SELECT o.*, c.name FROM orders o LEFT JOIN customers c ON c.id = o.customer
SELECT c.name, o.* FROM orders o JOIN customers c ON c.id = o.customer
SELECT rate + 1 AS r, * FROM (SELECT id, rate FROM customers) c
SELECT c.id, c.name FROM customers c WHERE NOT EXISTS (SELECT * FROM orders o WHERE o.customer = c.id AND o.at > now() - interval '30 days')
SELECT c.id FROM customers c WHERE EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id AND o.at >= current_date - 30)
SELECT c.id FROM customers c WHERE id NOT IN (SELECT customer FROM orders WHERE customer IS NOT NULL AND at < current_timestamp - interval '1 day')
SELECT id, cost FROM products p WHERE cost > (SELECT avg(cost) FROM products q WHERE q.category = p.category)
SELECT status, round(100.0 * count(*) / sum(count(*)) OVER (), 1) AS pct FROM orders GROUP BY status
SELECT date_trunc('month', at) AS month, sum(price) AS revenue, sum(price) - lag(sum(price)) OVER (ORDER BY date_trunc('month', at)) AS growth FROM orders GROUP BY 1
SELECT at::date AS day, avg(sum(price)) OVER (ORDER BY at::date ROWS BETWEEN 6 PRECEDING AND CURRENT ROW) AS ma FROM orders GROUP BY at::date
SELECT shop, id, extract(epoch FROM at - lag(at) OVER (PARTITION BY shop ORDER BY at, id)) AS gap FROM orders
SELECT customer, extract(epoch FROM max(at) - min(at)) AS span, max(at)::date - min(at)::date AS days FROM orders GROUP BY customer
SELECT author, unnest(tags) AS tag FROM posts
SELECT unnest(tags) AS tag, count(*) AS n FROM posts GROUP BY 1
SELECT tag, count(*) AS n FROM (SELECT unnest(tags) AS tag FROM posts) t GROUP BY tag
SELECT tag, sum(c.rate) AS n FROM customers c JOIN posts p ON p.author = c.id, unnest(p.tags) AS tag GROUP BY tag
SELECT t.tag, c.name FROM customers c JOIN posts p ON p.author = c.id CROSS JOIN LATERAL unnest(p.tags) AS t(tag)
SELECT t.tag, p.id FROM posts p JOIN LATERAL unnest(p.tags) t(tag) ON true
SELECT id FROM posts WHERE 'a' = ANY(tags)
SELECT m, title, count(*) AS n FROM posts, unnest(marks) m GROUP BY m, title
WITH t(a, n) AS (SELECT customer, count(*) FROM orders GROUP BY 1) SELECT * FROM t
WITH t AS MATERIALIZED (SELECT customer, count(*) AS n FROM orders GROUP BY 1) SELECT n, count(*) AS users FROM t GROUP BY n
SELECT a, n FROM (SELECT customer, count(*) FROM orders GROUP BY 1) AS t(a, n)
SELECT DISTINCT * FROM (SELECT status, paid FROM orders) t
SELECT c.id, l.price FROM customers c LEFT JOIN LATERAL (SELECT price FROM orders o WHERE o.customer = c.id ORDER BY at DESC, shop, id LIMIT 1) l ON true
SELECT c.id, string_agg(DISTINCT p.category, ', ' ORDER BY p.category) AS cats FROM customers c JOIN orders o ON o.customer = c.id JOIN products p ON p.id = o.product GROUP BY c.id
SELECT customer, (array_agg(status ORDER BY at DESC, shop, id))[1] AS last FROM orders GROUP BY customer
SELECT c.id, coalesce(array_agg(o.id ORDER BY o.id) FILTER (WHERE o.id IS NOT NULL), '{}') AS ids FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id
SELECT count(*) FILTER (WHERE paid)::float / nullif(count(*), 0) AS rate, avg(paid::int) AS r2, sum(CASE WHEN paid THEN price ELSE 0 END) AS s FROM orders
SELECT coalesce(country, 'unknown') AS country, count(*) FROM customers GROUP BY 1
SELECT coalesce(country, 'unknown') AS country, count(*) FROM customers GROUP BY country
SELECT country, count(DISTINCT c.id) AS users, count(DISTINCT o.product) AS p, avg(o.price)::numeric(10,2) AS a FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY country
SELECT * FROM (SELECT o.shop, o.id, row_number() OVER (PARTITION BY customer ORDER BY price DESC, shop, id) rn FROM orders o) x WHERE rn <= 3
SELECT coalesce(a.customer, b.author) AS id, coalesce(a.n, 0) AS orders, coalesce(b.n, 0) AS posts FROM (SELECT customer, count(*) n FROM orders GROUP BY 1) a FULL OUTER JOIN (SELECT author, count(*) n FROM posts GROUP BY 1) b ON a.customer = b.author
SELECT 'orders' AS kind, count(*) AS n FROM orders UNION ALL SELECT 'posts', count(*) FROM posts
SELECT (SELECT count(*) FROM orders) AS a, (SELECT sum(cost) FROM products) AS b
SELECT customer FROM orders GROUP BY customer HAVING sum(price) > (SELECT avg(price) FROM orders) AND bool_or(paid)
SELECT customer FROM orders GROUP BY customer HAVING max(at) < now() - interval '30 days'
SELECT shop, id FROM orders WHERE (customer, at) IN (SELECT customer, max(at) FROM orders GROUP BY customer)
WITH f AS (SELECT customer, date_trunc('month', min(at)) AS cohort FROM orders GROUP BY 1) SELECT f.cohort, date_trunc('month', o.at) AS month, count(DISTINCT o.customer) AS active FROM f JOIN orders o USING (customer) GROUP BY 1, 2
SELECT status, percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM at - timestamptz '2024-01-01')) AS m FROM orders GROUP BY status
SELECT a.product AS a, b.product AS b, count(*) AS n FROM orders a JOIN orders b ON a.shop = b.shop AND a.product < b.product GROUP BY 1, 2 HAVING count(*) >= 2
SELECT p.category, p.id, sum(o.quantity) AS units, rank() OVER (PARTITION BY p.category ORDER BY sum(o.quantity) DESC) AS place FROM products p JOIN orders o ON o.product = p.id GROUP BY p.id, p.category
SELECT c.id, r.name AS referrer, g.name AS grand FROM customers c LEFT JOIN customers r ON r.id = c.rate LEFT JOIN customers g ON g.id = r.rate
SELECT extract(hour FROM at)::int AS hour, extract(dow FROM at) AS dow, (quantity / 5) * 5 AS bucket, count(*) FROM orders GROUP BY 1, 2, 3
SELECT shop, id, price / nullif(sum(price) OVER (PARTITION BY customer), 0) AS share, ntile(4) OVER (ORDER BY price, shop, id) AS q FROM orders
SELECT status, count(*) AS n FROM orders GROUP BY status ORDER BY count(*) DESC, status LIMIT 2
SELECT o.id FROM orders o JOIN posts p ON p.author = o.customer AND p.at BETWEEN o.at AND o.at + interval '7 days'
SELECT shop, id FROM orders WHERE at > now() - '1 day'::interval OR at + '3 days' < '2024-01-05'
SELECT amount * -1 * quantity AS z, count(*) AS n FROM orders GROUP BY 1
SELECT status, paid, count(*) AS n FROM orders GROUP BY (status, paid)
SELECT a, b, count(*) AS n FROM posts, unnest(tags) a, unnest(frozen_tags) b WHERE a < b GROUP BY a, b
SELECT DISTINCT c.* FROM customers c JOIN orders o ON o.customer = c.id
SELECT status, count(*) FROM orders GROUP BY status ORDER BY count DESC, 1
SELECT status FROM orders GROUP BY status ORDER BY sum(price) DESC NULLS LAST, status
SELECT * FROM customers ORDER BY lower(name), 1 DESC
SELECT country FROM customers UNION SELECT category FROM products ORDER BY country
SELECT c.id, (SELECT o.status FROM orders o WHERE o.customer = c.id ORDER BY o.at DESC, shop, id LIMIT 1) AS last, EXISTS (SELECT 1 FROM posts p WHERE p.author = c.id) AS writes FROM customers c
SELECT id FROM customers c WHERE NOT EXISTS (SELECT 1 FROM products p WHERE p.category = 'a' AND NOT EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id AND o.product = p.id))
SELECT status, count(*) * 100.0 / (SELECT count(*) FROM orders) AS pct FROM orders GROUP BY status ORDER BY pct DESC
SELECT status, avg(extract(epoch FROM (at - '2024-01-01'::timestamptz)) / 86400.0) AS d, extract(epoch FROM avg(at - timestamptz '2023-01-01 00:00+00')) AS e FROM orders GROUP BY 1
SELECT id, extract(day FROM at - date_trunc('year', at)) AS d, date_part('day', now() - at) AS age FROM orders WHERE at - date_trunc('day', at) > interval '2 hours'
SELECT customer, count(*) FILTER (WHERE at > now() - interval '7 days') AS week, count(*) FILTER (WHERE at > now() - interval '11 months') AS y FROM orders GROUP BY 1
SELECT c.id, count(o.id) AS n FROM customers c LEFT JOIN orders o ON o.customer = c.id AND o.at >= now() - interval '330 days' GROUP BY c.id ORDER BY n DESC, c.id LIMIT 3
SELECT CASE WHEN max(at) > now() - interval '330 days' THEN 'active' ELSE 'idle' END AS s, customer FROM orders GROUP BY customer
SELECT customer, current_date - max(at)::date AS days FROM orders GROUP BY customer
SELECT id, array_length(tags, 1) AS n, array_to_string(tags, ',') AS s, tags IS NULL AS none FROM posts WHERE tags @> ARRAY['a'] OR tags && ARRAY['b','B']
SELECT id, coalesce(tags, '{}') AS t FROM posts
SELECT c.id, coalesce((SELECT array_agg(o.id ORDER BY o.id) FROM orders o WHERE o.customer = c.id), ARRAY[]::int[]) AS t FROM customers c
SELECT author, array_agg(DISTINCT tag ORDER BY tag) AS t, count(DISTINCT tag) AS n FROM posts, unnest(tags) tag GROUP BY 1
SELECT tags, count(*) AS n FROM posts GROUP BY tags
SELECT p.id, p.tags, c.name FROM posts p LEFT JOIN customers c ON c.id = p.score
SELECT shop, string_agg(id::text || ':' || status, ', ' ORDER BY id) AS s, round(stddev(price), 2) AS d, every(price > 1) AS e FROM orders GROUP BY shop
SELECT split_part(note, ',', 2) AS d, quantity >= 2 AS big, customer IS NULL AS guest, count(*) AS n FROM orders GROUP BY d, big, guest ORDER BY n DESC, d
SELECT width_bucket(price, 0, 10, 5) AS b, floor(price / 5) * 5 AS f, count(*) FROM orders GROUP BY 1, 2 ORDER BY 1
WITH g AS (SELECT shop, id, CASE WHEN at - lag(at) OVER w > interval '30 minutes' THEN 1 ELSE 0 END AS s FROM orders WINDOW w AS (PARTITION BY shop ORDER BY at, id)) SELECT shop, sum(s) + 1 AS sessions FROM g GROUP BY shop
SELECT o.shop, o.id, c.name, o.price - avg(o.price) OVER (PARTITION BY c.country) AS d, dense_rank() OVER (ORDER BY o.price DESC) AS r FROM orders o JOIN customers c ON c.id = o.customer ORDER BY r
SELECT c.country, percentile_disc(0.5) WITHIN GROUP (ORDER BY o.price) AS m, percentile_cont(ARRAY[0.25,0.5]) WITHIN GROUP (ORDER BY o.quantity) AS q FROM orders o JOIN customers c ON c.id = o.customer GROUP BY 1
SELECT DISTINCT ON (o.customer) o.customer, c.name, o.price FROM orders o JOIN customers c ON c.id = o.customer ORDER BY o.customer, o.price DESC
SELECT customer AS u, at, NULL AS title, price FROM orders UNION ALL SELECT author, at, title, NULL FROM posts ORDER BY at DESC
SELECT status, sum(price) AS s FROM orders GROUP BY 1 UNION ALL SELECT 'total', sum(price) FROM orders
SELECT u, sum(p) AS points FROM (SELECT customer AS u, 10 AS p FROM orders UNION ALL SELECT author, 2 FROM posts) x GROUP BY u ORDER BY 2 DESC, 1 LIMIT 3
SELECT c.* FROM customers c LEFT JOIN orders o ON o.customer = c.id AND o.paid WHERE o.id IS NULL ORDER BY c.name
SELECT c.*, count(o.id) AS n FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id, c.name, c.rate, c.country
SELECT customers.id, orders.price FROM customers, orders WHERE orders.customer = customers.id AND orders.price = (SELECT max(price) FROM orders)
SELECT to_char(at, 'IYYY-"W"IW') AS w, date(at) AS d, count(1) AS n FROM orders WHERE at >= '2024-01-01' AND price > 5 GROUP BY 1, 2
SELECT o.id FROM orders o JOIN customers c ON c.id = o.customer OR c.id = o.product
WITH s AS (SELECT avg(price) AS m, stddev_pop(price) AS d FROM orders) SELECT id, round((price - m) / d, 3) AS z FROM orders, s WHERE abs(price - m) > d
SELECT least(customer, product) AS a, greatest(customer, product) AS b, count(*) AS n FROM orders GROUP BY 1, 2 HAVING count(DISTINCT shop) > 1
SELECT status, count(*) AS n FROM orders WHERE at > now() - interval '1 day' * 400 AND at::date < current_date - interval '7 days' AND at > now()::date - 900 GROUP BY 1
SELECT * FROM (SELECT max(id) AS z, shop AS a, min(id) AS m FROM orders GROUP BY shop) t UNION ALL SELECT id, rate, 0 FROM customers
SELECT t.*, c.name FROM (SELECT max(id) AS z, shop AS a FROM orders GROUP BY shop) t JOIN customers c ON c.id = t.a

-- A condition protects an argument that would fail.
SELECT shop, sum(DISTINCT 12 / id) FILTER (WHERE id <> 0) AS a, count(DISTINCT CASE WHEN quantity <> 2 THEN 9 / (quantity - 2) END) AS b FROM orders GROUP BY shop
SELECT status, mode() WITHIN GROUP (ORDER BY 12 / id) FILTER (WHERE id <> 0) AS a FROM orders GROUP BY status
SELECT 12 / id AS a, count(*) AS n FROM orders WHERE id <> 0 GROUP BY 1
SELECT c.country, sum(12 / o.id) FILTER (WHERE o.id > 0) AS a FROM orders o JOIN customers c ON c.id = o.customer GROUP BY 1
SELECT id, rank() OVER (ORDER BY 12 / id) AS a, sum(12 / id) OVER () AS b FROM customers WHERE id <> 0 OR (id > 0 AND name IS NULL)

-- Reduced from random views that failed.
SELECT t1.country AS c0, count(*) AS c1, string_agg(t2.category, ',' ORDER BY t1.country, t2.category) AS c2 FROM products t0 FULL JOIN customers t1 ON concat(t0.category, 'ab') = t1.name AND t1.rate IS NOT NULL FULL JOIN products t2 ON t1.rate = t2.stock GROUP BY CASE WHEN t2.stock <= 10 THEN t2.stock ELSE 2 END, t1.country
SELECT avg(t0.id) FROM products t0 FULL JOIN orders t1 ON t0.id = t1.customer WHERE (EXISTS (SELECT 1 FROM orders t2 WHERE t2.customer = t1.quantity) OR t1.shop IS NOT NULL)
SELECT title FROM posts INTERSECT SELECT 'b' FROM orders
SELECT id, lag(rate) OVER (ORDER BY country, id) AS before FROM customers ORDER BY 2, 1 LIMIT 3
SELECT DISTINCT ON (status) status, paid, sum(price) AS s, count(*) AS n FROM orders GROUP BY 1, 2 ORDER BY 1, 2 DESC, 3, 4
SELECT name FROM customers UNION SELECT 'ab' FROM posts GROUP BY author, at HAVING at < now() OR count(*) > 1
SELECT DISTINCT paid, product NOT IN (SELECT id FROM products ORDER BY cost, id LIMIT 2) AS other FROM orders
SELECT at FROM posts, unnest(tags) AS tag ORDER BY at LIMIT 3
SELECT p.id, x.category FROM posts p LEFT JOIN products x ON coalesce(p.score, 10) = x.stock
SELECT p.id, c.name FROM posts p LEFT JOIN customers c ON c.id = CASE WHEN p.at < now() - interval '330 days' THEN p.score END
SELECT (id * 0.7)::int AS rounded FROM posts, unnest(tags) AS tag
SELECT p.author, o.id FROM (SELECT author, count(*) AS n FROM posts GROUP BY author) p JOIN orders o ON p.n = greatest(o.shop, (-3))
SELECT DISTINCT ON (a) a, a AS b, quantity, count(at) OVER () AS n FROM (SELECT CASE WHEN product <> customer THEN (id <> 1) END AS a, quantity, at FROM orders) t ORDER BY 1, 2 DESC, 3, n
SELECT step, count(*) AS n FROM (SELECT quantity - lag(quantity, 2) OVER (ORDER BY shop, id) AS step FROM orders) t GROUP BY step
SELECT DISTINCT id, near FROM (SELECT id, sum(quantity) OVER (PARTITION BY shop ORDER BY price DESC, id ROWS BETWEEN 1 PRECEDING AND 2 FOLLOWING) AS near FROM orders) t WHERE near > 2
SELECT id, lead(quantity) OVER (ORDER BY id, shop) AS next, lag(price) OVER (ORDER BY shop, id) AS before FROM orders WHERE quantity > 1 OR price IS NULL
