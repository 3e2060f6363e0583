-- null elements
SELECT shop, x FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x
SELECT * FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x WHERE x IS NULL
SELECT x, count(*) AS n, count(x) AS m FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x GROUP BY x
SELECT count(DISTINCT x) AS n, count(*) AS m FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x WHERE x IS NOT NULL AND cardinality(l) > 1
SELECT shop, x, rank() OVER (ORDER BY x DESC) AS r FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x
SELECT x, p.id FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s CROSS JOIN unnest(l) AS x LEFT JOIN products p ON p.id = x
SELECT x FROM (SELECT DISTINCT l FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s) d, unnest(l) AS x
SELECT id, x FROM orders, unnest(string_to_array(id || ',a,a', ',')) AS x WHERE x > '1'
SELECT x FROM (SELECT shop, array_agg(quantity ORDER BY id) AS l FROM orders GROUP BY shop) s, unnest(l) AS x UNION ALL SELECT quantity FROM orders
SELECT x, count(*) AS n FROM (SELECT id, x FROM orders, unnest(ARRAY[id, NULL, shop]) AS x) e GROUP BY x
-- literals and intervals
SELECT shop, id, (interval '1:30.5')::text AS a, (interval '1:30' minute to second)::text AS b, ('-1:30'::interval minute to second)::text AS c, (interval '1:02:03.5')::text AS d FROM orders
SELECT shop, id, at + '1 day -1:30.5' AS a, (id || ':30.25')::interval::text AS b, '{1:30.5,1:30}'::interval[]::text AS c FROM orders
SELECT id FROM orders WHERE at >= '20000101' AND at < 'infinity' AND at::time >= '00:00' AND at::date <> 'Jan 5, 2024'
SELECT id FROM orders WHERE at < '29990101' AND at > TIMESTAMP WITH TIME ZONE '1999-06-01 10:00 Europe/Oslo'
SELECT shop FROM orders GROUP BY shop HAVING max(at) < '29990101' AND max(at) > '1999-01-01 00:00:00+00'::timestamp with time zone
SELECT (date_trunc('month', at) + interval '1 month' - interval '1 microsecond')::date::text AS closes, count(*) AS n FROM orders GROUP BY 1
SELECT (min(at) + (max(at) - min(at)) / 7)::date::text AS day, coalesce(max(quantity::smallint), 0) AS q FROM orders
SELECT id, extract(year FROM age(now()::date, at)) AS years FROM orders
-- time zones
SELECT ((at - id * interval '40 days') AT TIME ZONE 'Europe/Oslo')::text AS wall, count(*) AS n FROM orders GROUP BY 1
SELECT extract(hour FROM at::timestamp AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Kolkata') AS hour, count(*) AS n FROM orders GROUP BY 1
SELECT shop, wall AT TIME ZONE 'Asia/Tokyo' AS t FROM (SELECT shop, max(at AT TIME ZONE 'America/New_York') AS wall FROM orders GROUP BY shop) s
SELECT wall AT TIME ZONE '+01:00' AS t FROM (SELECT DISTINCT date_trunc('day', timezone('PST', at)) + interval '1 hour' AS wall FROM orders) s
SELECT w AT TIME ZONE 'Asia/Tokyo' AS t FROM (SELECT lag(at::timestamp) OVER (ORDER BY shop, id) AS w FROM orders) s
SELECT (w AT TIME ZONE 'Asia/Tokyo')::text AS t FROM (SELECT at::timestamp AS w FROM orders UNION ALL SELECT at FROM posts) s
SELECT shop, date_trunc('day', max(at), 'Australia/Sydney') AS day FROM orders GROUP BY shop HAVING extract(hour FROM max(at) AT TIME ZONE 'Asia/Tokyo') < 24
SELECT id, (now() AT TIME ZONE 'Atlantic/Cape_Verde')::date::text AS today FROM orders WHERE at AT TIME ZONE 'Asia/Tokyo' < current_timestamp AT TIME ZONE 'Asia/Tokyo'
SELECT id, date_trunc('day', now(), 'America/Noronha') AS today FROM orders WHERE at < current_date::timestamp AT TIME ZONE 'Europe/Oslo'
-- intervals as keys
SELECT shop, id FROM orders ORDER BY at - TIMESTAMPTZ '2020-01-01' DESC, id, shop LIMIT 5
SELECT shop FROM orders GROUP BY shop ORDER BY max(at) - min(at) DESC, shop LIMIT 2
SELECT extract(epoch FROM i) AS s, n FROM (SELECT quantity * CASE WHEN paid THEN interval '1 day' ELSE interval '24 hours' END AS i, count(*) AS n FROM orders GROUP BY 1) g
SELECT i::text AS i FROM (SELECT DISTINCT id * interval '1 month' AS i FROM orders) d
SELECT id, rank() OVER (PARTITION BY quantity * interval '1 hour' ORDER BY customer * interval '9 hours' NULLS FIRST) AS r FROM orders
SELECT id, rank() OVER (ORDER BY gap) AS r FROM (SELECT id, at - lag(at) OVER (ORDER BY shop, id) AS gap FROM orders) g
SELECT o.id, c.name FROM orders o JOIN customers c ON o.quantity * interval '24 hours' = c.rate * interval '1 day'
SELECT o.id, c.name FROM orders o LEFT JOIN customers c ON o.quantity * interval '24 hours' = c.id * interval '1 day'
SELECT id FROM orders WHERE quantity * interval '24 hours' IN (SELECT id * interval '1 day' FROM customers)
SELECT count(*) AS n FROM (SELECT id * interval '24 hours' FROM orders UNION SELECT id * interval '1 day' FROM customers) u
SELECT id, x::text AS x FROM orders, unnest(ARRAY[id * interval '1 day', NULL]) AS x
SELECT x::text AS x, count(*) AS n FROM orders, unnest(ARRAY[quantity * interval '1 day', NULL]) AS x WHERE quantity IS NOT NULL GROUP BY x
-- the order of UUIDs, addresses and arrays
SELECT shop, id FROM orders ORDER BY md5(note || id)::uuid, shop, id LIMIT 5
SELECT u::text AS u, rank() OVER (ORDER BY u DESC) AS r FROM (SELECT DISTINCT md5(id::text)::uuid AS u FROM orders) d WHERE u > '80000000-0000-4000-8000-000000000000'
SELECT string_agg(id::text, ',' ORDER BY md5(id::text)::uuid) AS ids, (percentile_disc(0.3) WITHIN GROUP (ORDER BY md5(id::text)::uuid))::text AS u FROM orders
SELECT id, rank() OVER (ORDER BY (CASE WHEN paid THEN '2001:db8::' ELSE '192.0.2.' END || id)::inet) AS r FROM orders
SELECT host(min((CASE WHEN paid THEN '2001:db8::' ELSE '192.0.2.' END || id)::inet)) AS a FROM orders
SELECT id, rank() OVER (ORDER BY ARRAY[quantity, customer]) AS r, rank() OVER (ORDER BY to_jsonb(quantity)) AS j FROM orders
-- formats
SELECT format('%s costs %s', status, to_char(price, 'FM990.00')) AS label, count(*) AS n FROM orders GROUP BY 1
SELECT id FROM orders WHERE to_date(to_char(at, 'DD Mon YYYY'), 'DD Mon YYYY') = at::date
-- windows and sorted aggregates
SELECT id, row_number() OVER w AS a, ntile(3) OVER w AS b, lead(price) OVER w AS c, first_value(note) OVER w AS d, last_value(at) OVER w AS e, nth_value(amount, 2) OVER w AS f FROM orders WINDOW w AS (ORDER BY quantity, shop, id)
SELECT id, dense_rank() OVER w AS a, percent_rank() OVER w AS b, cume_dist() OVER w AS c FROM orders WINDOW w AS (ORDER BY quantity::bigint * 900000000000000000)
SELECT shop, mode() WITHIN GROUP (ORDER BY status) AS a, percentile_cont(0.5) WITHIN GROUP (ORDER BY quantity) AS b FROM orders GROUP BY shop
-- long lists
SELECT extract(year FROM d) AS y, count(*) AS days, count(o.id) AS n FROM generate_series(DATE '2020-01-01', '20291231', interval '1 day') d LEFT JOIN orders o ON o.at::date = d::date GROUP BY 1
SELECT id, at + interval '1.5' day AS a, at + interval '-2.5' hour AS b, at + interval '1.5' second AS c FROM orders
