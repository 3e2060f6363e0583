-- names and literals
SELECT _c.view * .5 AS half, _c.index AS größe, a$b AS order FROM (SELECT count(*) AS view, shop AS index, min(id) a$b FROM orders GROUP BY shop) _c
SELECT token, entries + 1 AS set, PT.desc FROM (SELECT id AS token, shop entries, note AS desc FROM orders) PT WHERE entries > 0
SELECT id, (quantity) q, (quantity) -1 AS r FROM orders WHERE note <> ''
SELECT id FROM orders WHERE note = '' OR quantity = -3
SELECT id FROM orders WHERE note > '' AND quantity >= -3 AND price > -1.5 AND amount < 3 AND at > '2024-01-01'
SELECT note, count(*) AS n FROM orders GROUP BY note HAVING max(note) >= '' AND sum(quantity) > -5
SELECT id FROM orders WHERE status::varchar IN ('a', 'b') AND note NOT ILIKE 'a!%' ESCAPE '!'
SELECT id FROM orders WHERE status IN ('a', 'b') AND shop IN (0, 1) AND note LIKE '%a%' AND quantity NOT IN (-3, 1)
SELECT id FROM products WHERE stock IN (1, 2, -3, 7) AND id & 4 = 0
SELECT id, rank() OVER (ORDER BY note COLLATE "C") AS r FROM orders WHERE status SIMILAR TO '(a|b)+'
SELECT id, lag(quantity, -1, -5) OVER (PARTITION BY shop ORDER BY id) AS l FROM orders
SELECT id, count(*) OVER (ORDER BY amount RANGE 2 PRECEDING) AS n FROM orders
SELECT id, count(*) OVER (ORDER BY at RANGE '1 day' PRECEDING) AS n FROM orders
SELECT shop, percentile_cont(ARRAY[0.5, 1]) WITHIN GROUP (ORDER BY quantity) AS p, string_agg(note, '' ORDER BY id) AS s FROM orders GROUP BY shop
SELECT id FROM orders WHERE at < date_trunc('day', now()) AND extract(year FROM at) < date_part('year', now()) + 9
SELECT id, 'a' AS kind, NULL::int AS n FROM orders UNION ALL SELECT id, NULL, rate FROM customers
-- arrays
SELECT id, ARRAY[customer] AS a, ARRAY[note, status] AS b, (ARRAY[quantity, product])[1] AS c, '{}'::text[] AS d FROM orders
SELECT id, ARRAY['a'] AS a, marks || array[1] AS b FROM posts
SELECT id, marks[id] AS a, marks[2:] AS b, marks[:id] AS c, tags::text AS d, array_remove(tags, 'a') AS e, (marks)[1] AS f FROM posts
SELECT id, tags || frozen_tags AS a, coalesce(tags, ARRAY[title]) AS b, tags = ARRAY['a'] AS c, coalesce(tags, '{}'::text[]) AS d FROM posts
SELECT id FROM posts WHERE tags <@ '{a,b}' OR marks && frozen_marks
SELECT id FROM posts WHERE NOT ARRAY[score, 7] @> ARRAY[2]
SELECT id FROM posts WHERE frozen_tags <> '{}' AND frozen_marks >= ARRAY[2, 1]
SELECT id FROM posts WHERE frozen_tags = ARRAY['a', 'b']
SELECT id FROM posts WHERE score <> ALL (frozen_marks)
SELECT id FROM posts WHERE score < ALL (frozen_marks)
SELECT id FROM posts WHERE title = ANY ('{a,ab,""}')
SELECT id FROM posts WHERE 2 = ANY (marks || score)
SELECT frozen_marks || score AS a, count(*) AS n FROM posts GROUP BY 1
SELECT id, x FROM posts, unnest(frozen_marks || score) AS x
SELECT id FROM (SELECT id, score, frozen_marks AS m FROM posts) s WHERE cardinality(m || score) = 1
SELECT id FROM posts WHERE frozen_marks = ARRAY[1] OR frozen_marks || score = ARRAY[2]
SELECT author, array_agg(id ORDER BY id) || ARRAY[9] AS a FROM posts GROUP BY author HAVING array_agg(id) <> ARRAY[9]
SELECT ARRAY[note, status] AS a, count(*) AS n FROM orders GROUP BY 1
SELECT array_agg(quantity ORDER BY id) AS a FROM orders GROUP BY shop UNION ALL SELECT ARRAY[stock, 1] FROM products
SELECT shop, array_remove(array_agg(note ORDER BY id), NULL) AS a, (array_agg(id ORDER BY id))[1:2] AS b, coalesce(array_agg(id) FILTER (WHERE id > 9), '{}') AS c FROM orders GROUP BY shop
SELECT shop FROM orders GROUP BY shop HAVING array_agg(status) && ARRAY['a'] AND array_agg(id) <> '{}'
SELECT id, rank() OVER (ORDER BY ARRAY[quantity, customer]) AS r FROM orders
SELECT shop, min(ARRAY[quantity, customer]) AS a, max(ARRAY[note, status]) AS b FROM orders GROUP BY shop
-- rows
SELECT id FROM orders WHERE (note, quantity) IS NOT NULL
SELECT id FROM orders WHERE NOT (note, quantity) IS NULL AND (customer, quantity) > (1, 2)
SELECT id FROM orders WHERE (customer, status) NOT IN ((1, 'a'), (2, 'b'))
SELECT shop, count(DISTINCT (customer, status)) AS n FROM orders GROUP BY shop
SELECT shop, id FROM orders ORDER BY (quantity, shop, id) LIMIT 5
SELECT shop, array_agg(id ORDER BY (note, id)) AS a FROM orders GROUP BY shop
-- JSON
SELECT id, jsonb_build_object('note', note, 'at', at, 'n', amount, 'paid', paid)::text AS j FROM orders
SELECT id, json_build_array(tags, marks, to_json(title))::text AS j FROM posts
SELECT shop, json_agg(note ORDER BY id)::text AS a, jsonb_agg(DISTINCT status)::text AS b, json_agg(ARRAY[id, quantity] ORDER BY id DESC)::text AS c, count(to_json(note)) AS n FROM orders GROUP BY shop
SELECT shop, json_object_agg(id, amount ORDER BY id)::text AS a, (jsonb_object_agg(status, id ORDER BY id) FILTER (WHERE status IS NOT NULL))::text AS b FROM orders GROUP BY shop
SELECT shop, jsonb_agg(DISTINCT jsonb_build_object('n', quantity))::text AS a FROM orders GROUP BY shop
SELECT jsonb_object_agg(shop, j)::text AS a FROM (SELECT shop, jsonb_agg(quantity ORDER BY id) AS j FROM orders GROUP BY shop) s
SELECT json_build_object('o', coalesce((SELECT json_agg(o.id ORDER BY o.id) FROM orders o WHERE o.customer = c.id), '[]'))::text AS j FROM customers c
SELECT jsonb_build_array((SELECT jsonb_build_array(c.name) FROM customers c WHERE c.id = o.customer))::text AS j FROM orders o
SELECT jsonb_build_array(j)::text AS a FROM (SELECT '{ }' AS j FROM products UNION ALL SELECT to_jsonb(name) FROM customers UNION ALL SELECT NULL FROM orders) u
SELECT jsonb_build_array(j, n)::text AS a FROM (SELECT jsonb_build_array(status) AS j, count(*) AS n FROM orders GROUP BY 1) s WHERE j <> '[ "a" ]'
SELECT n FROM (SELECT jsonb_build_array(shop) AS j, count(*) AS n FROM orders GROUP BY 1) s WHERE j = '[1.0]'
SELECT n FROM (SELECT to_jsonb(quantity) AS j, count(*) AS n FROM orders GROUP BY 1) s WHERE j > '2'
SELECT jsonb_build_array(lag(to_jsonb(note)) OVER w, jsonb_agg(id) OVER w)::text AS a FROM orders WINDOW w AS (PARTITION BY shop ORDER BY id)
SELECT d ->> 's' AS s, sum((d #>> '{q,0}')::int) AS n FROM (SELECT jsonb_build_object('s', status, 'q', ARRAY[quantity]) AS d FROM orders) o WHERE d ? 's' AND NOT d @> '{"s":"a"}' GROUP BY 1
SELECT ('[' || id || ']')::jsonb ->> shop AS a, count(*) AS n FROM orders GROUP BY 1
SELECT id, rank() OVER (ORDER BY to_jsonb(quantity)) AS r FROM orders
SELECT id, row_to_json(c)::text AS a, (to_jsonb(c) - 'id')::text AS b FROM customers c
SELECT country, jsonb_agg(c ORDER BY id)::text AS a FROM customers c GROUP BY country
SELECT id, to_json(at::timestamp)::text AS a, ARRAY[at]::timestamptz[]::text AS b, ARRAY[at]::timestamp[]::text AS c FROM orders
SELECT id, (ARRAY[at]::text::timestamptz[])[1] AS a, cardinality('{}'::timestamptz[]) AS b, ARRAY[at]::text::timestamp[]::text AS c FROM orders
-- functions that return rows
SELECT id, g FROM customers, generate_series(rate, 1, -3) g
SELECT id, generate_series(0.5, rate, 2.25) AS g FROM customers
SELECT id, g::text FROM customers, generate_series(9223372036854775806, 9223372036854775807) g
SELECT id, g FROM orders, generate_series(at, '2024-04-01', '1 month') g
SELECT id, i, marks[i] AS m FROM posts, generate_subscripts(marks, 1, true) i
SELECT id, regexp_split_to_table(name, '\s*') AS p FROM customers
SELECT id, p FROM customers, string_to_table(name, country, '') p
SELECT id, m[1] AS a, m[2] AS b FROM orders, regexp_matches(note, '(\w)(,)?', 'g') m
SELECT id, e::text AS a, e.value ->> 0 AS b FROM posts, jsonb_array_elements(jsonb_build_array(marks, title)) e
SELECT id, json_build_array(e)::text AS a FROM posts, json_array_elements(to_json(tags)) e
SELECT t, count(*) AS n FROM orders, jsonb_array_elements_text(jsonb_build_array(note, id)) t GROUP BY t
SELECT id, json_array_elements_text(to_json(frozen_marks)) AS t FROM posts
SELECT id, jsonb_object_agg(key, value)::text AS j FROM customers c, jsonb_each(to_jsonb(c)) GROUP BY id
SELECT id, e.k, e.v::text FROM customers c, json_each(to_json(c)) e(k, v)
SELECT key, count(value) AS n FROM customers c, jsonb_each_text(to_jsonb(c)) GROUP BY key
SELECT id, e.* FROM customers, json_each_text(json_build_object('a', name, 'a', rate)) e
SELECT id, jsonb_object_keys(jsonb_strip_nulls(to_jsonb(c))) AS k FROM customers c
SELECT id, k FROM customers c, json_object_keys(to_json(c)) k
SELECT id, (ARRAY[1] || rate)::text AS a FROM customers WHERE id IN (SELECT id FROM products)
SELECT c.id, coalesce(p.frozen_marks, ARRAY[0])::text AS a FROM customers c JOIN posts p ON p.id = c.id
SELECT id, array_append(ARRAY['a'], name)::text AS a FROM customers
SELECT id, x FROM customers, unnest(ARRAY['a']) x
SELECT id FROM posts WHERE frozen_marks = ARRAY[1]
SELECT id FROM posts WHERE frozen_marks <@ ARRAY[1] OR ARRAY['a'] && tags
SELECT shop, coalesce(array_agg(id ORDER BY id), ARRAY[0])::text AS a FROM orders GROUP BY shop
SELECT id, CASE WHEN rate > 1 THEN ARRAY['x'] ELSE ARRAY[]::text[] END::text AS a FROM customers
SELECT id, d - current_date AS n FROM customers, unnest(ARRAY[current_date, current_date - 1]) d
