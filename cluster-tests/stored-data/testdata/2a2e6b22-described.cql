CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};

CREATE TABLE o (id uuid, k uuid, g uuid, v int, x double, d decimal, t inet, at timestamp, tags frozen<set<int>>, PRIMARY KEY (id));

CREATE TABLE p (id uuid, category inet, price decimal, maker uuid, active boolean, PRIMARY KEY (id));

CREATE TABLE c (cid uuid, name inet MASKED WITH DEFAULT, w int, pay int MASKED WITH DEFAULT, "Region" text, PRIMARY KEY (cid));

CREATE TABLE t (k int, c int, u uuid, tu timeuuid, ip inet, s text, n int, l list<int>, fl frozen<list<int>>, dl frozen<list<decimal>>, st frozen<set<int>>, m frozen<map<int,text>>, tp tuple<int,text>, x double, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC);

CREATE TABLE d (id uuid PRIMARY KEY, w int);

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT category, max_by(place1, price) AS f2 FROM (SELECT category, price, maker, active, row_number() OVER (PARTITION BY maker ORDER BY category DESC) AS place1 FROM p QUALIFY place1 = 1) GROUP BY 1 ORDER BY max_by(place1, price) LIMIT 3
 WITH CLUSTERING ORDER BY ("f2$key" ASC, "group_category$key" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT maker, id, category FROM p ORDER BY category DESC, category || '!' LIMIT 3 OFFSET 1
 WITH CLUSTERING ORDER BY ("category$key" DESC, "p_category$key" ASC, id ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT DISTINCT z1.k AS k, z1.id AS v FROM o z1 ORDER BY v DESC, 1 LIMIT 3
 WITH CLUSTERING ORDER BY (v DESC, "k$key" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT z2.id % 2 AS n, z2."Total" AS id FROM (SELECT z1.k, count(*)::int FROM o z1 GROUP BY 1) z2 ("Total", id) ORDER BY id DESC, 1 LIMIT 3
 WITH CLUSTERING ORDER BY ("Total$key" DESC, "id_2$key" ASC, "subquery_Total$key" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT DISTINCT ON ("Region") "Region", name, f2 FROM (SELECT name, "Region", count(*) FILTER (WHERE w IN (3, 3)) f1, count(*) AS f2 FROM c GROUP BY 1, 2) ORDER BY "Region", name ASC
 WITH CLUSTERING ORDER BY ("name$key" ASC, "subquery_name$key" ASC, "subquery_Region$key" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT DISTINCT ON (z1.id, z1.t) z1.id, z1.t, z1.g, z1.tags, z1.x, 2 AS f2 FROM o AS z1 ORDER BY z1.id, z1.t, z1.g ASC, z1.d
 WITH CLUSTERING ORDER BY (key_nulls_last_key_nulls_last_g_key_nulls_last_d ASC, id ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT DISTINCT ON (k) k, v, id, t FROM o ORDER BY k, v DESC
 WITH CLUSTERING ORDER BY ("v$key" DESC, id ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e,w FROM t, UNNEST(l) AS e JOIN d ON d.id = t.u
 WITH CLUSTERING ORDER BY (e ASC, k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM t, UNNEST([n, k]) AS e ORDER BY n LIMIT 3
 WITH CLUSTERING ORDER BY ("n$key" ASC, k ASC, c ASC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e,w FROM t, UNNEST([n, k]) AS e JOIN d ON d.id = t.u
 WITH CLUSTERING ORDER BY (e ASC, k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM t, UNNEST([n, k]) AS e UNION ALL SELECT w, NULL FROM d
 WITH CLUSTERING ORDER BY (branch ASC, t_k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e,f FROM t, UNNEST([n, k]) AS e, UNNEST(st) AS f
 WITH CLUSTERING ORDER BY (e ASC, k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k, e FROM t, UNNEST(ARRAY[x, x]) AS e
 WITH CLUSTERING ORDER BY (k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k, unnest(ARRAY[x, x]) AS e FROM t
 WITH CLUSTERING ORDER BY (k ASC, c DESC, "element$4$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,c,e,i FROM t, UNNEST(ARRAY[x, x]) WITH ORDINALITY AS z(e,i)
 WITH CLUSTERING ORDER BY (k ASC, c DESC, i ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM t, UNNEST(ARRAY[x, x]) AS e ORDER BY n LIMIT 3
 WITH CLUSTERING ORDER BY ("n$key" ASC, e ASC, k ASC, c ASC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM t, UNNEST(ARRAY[x, x]) AS e UNION ALL SELECT w, NULL FROM d
 WITH CLUSTERING ORDER BY (branch ASC, t_k ASC, c DESC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM t, UNNEST(string_to_array(s, ',')) AS e ORDER BY n LIMIT 3
 WITH CLUSTERING ORDER BY ("n$key" ASC, e ASC, k ASC, c ASC, "e$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,u FROM t ORDER BY u DESC LIMIT 3
 WITH CLUSTERING ORDER BY ("u$key" DESC, k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,c,u FROM t WHERE u IS NOT NULL QUALIFY row_number() OVER (PARTITION BY k ORDER BY u) <= 2
 WITH CLUSTERING ORDER BY (u ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,lag(c) OVER (PARTITION BY k ORDER BY u) FROM t
 WITH CLUSTERING ORDER BY ("u$key" ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT DISTINCT ON (s) s,k FROM (SELECT s,k,u FROM t ORDER BY u DESC) z
 WITH CLUSTERING ORDER BY (k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,c,u FROM t WHERE u IS NOT NULL QUALIFY rank() OVER (PARTITION BY k ORDER BY u) <= 2 PRIMARY KEY (k,u,c)
 WITH CLUSTERING ORDER BY (u ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,ip FROM t ORDER BY ip DESC LIMIT 3
 WITH CLUSTERING ORDER BY ("ip$key" DESC, k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,fl FROM t ORDER BY fl DESC LIMIT 3
 WITH CLUSTERING ORDER BY ("fl$key" DESC, k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,tp FROM t ORDER BY tp DESC LIMIT 3
 WITH CLUSTERING ORDER BY ("tp$key" DESC, k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,row_number() OVER () FROM (SELECT k,n FROM t ORDER BY n DESC) z
 WITH CLUSTERING ORDER BY (k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT id, w FROM d ORDER BY id DESC LIMIT 3
 WITH CLUSTERING ORDER BY (id DESC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT id AS x,w FROM d ORDER BY id DESC LIMIT 3
 WITH CLUSTERING ORDER BY (x DESC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT d.id AS "My Id",w FROM d ORDER BY 1 DESC LIMIT 3
 WITH CLUSTERING ORDER BY ("My Id" DESC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT y FROM (SELECT id AS x FROM d) z(y) ORDER BY y LIMIT 3
 WITH CLUSTERING ORDER BY (y ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT id, count(*) n FROM d GROUP BY id ORDER BY n DESC, id LIMIT 3
 WITH CLUSTERING ORDER BY (n DESC, id ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k, coalesce(u, id) AS z FROM t JOIN d ON w = k ORDER BY z DESC LIMIT 3
 WITH CLUSTERING ORDER BY (z DESC, k ASC, c ASC, id ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT z.id, z.w, t.k, t.c, t.dl, t.fl, t.ip, t.l, t.m, t.n, t.s, t.st, t.tp, t.tu, t.u, t.x FROM (SELECT id,w FROM d ORDER BY id DESC LIMIT 3) z JOIN t ON w = k
 WITH CLUSTERING ORDER BY (scope ASC, id DESC, c DESC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT id FROM (SELECT id,w FROM d ORDER BY id DESC LIMIT 3) z UNION ALL SELECT u FROM t
 WITH CLUSTERING ORDER BY (branch ASC, subquery_id DESC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,row_number() OVER () FROM (SELECT k,c FROM t ORDER BY n DESC LIMIT 5) z
 WITH CLUSTERING ORDER BY (scope ASC, "n$key" ASC, k ASC, c ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,unnest(string_to_array(s, ',')) AS e,w FROM t JOIN d ON u = id
 WITH CLUSTERING ORDER BY (e ASC, k ASC, c DESC, "element$4$id" ASC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,c,e,i FROM t, UNNEST(ARRAY[x, x]) WITH ORDINALITY AS z(e,i)
 WITH CLUSTERING ORDER BY (k ASC, c ASC, i DESC)
    AND semantics = 'sql';

CREATE MATERIALIZED VIEW ks.mv AS
    SELECT k,e FROM (SELECT k,array_agg(x) a FROM t GROUP BY k) z, UNNEST(a) AS e
 WITH CLUSTERING ORDER BY (k ASC, "e$id" ASC)
    AND semantics = 'sql';
