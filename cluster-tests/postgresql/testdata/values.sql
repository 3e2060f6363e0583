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
