CREATE TABLE customers (id int PRIMARY KEY, name text)
CREATE TABLE orders (id int PRIMARY KEY, customer int, total int)
CREATE MATERIALIZED VIEW computed AS SELECT id AS nr, total % 10 AS digit, total * 2 AS twice FROM orders PRIMARY KEY (digit, nr)
CREATE MATERIALIZED VIEW nested AS SELECT nr, twice FROM computed PRIMARY KEY (twice, nr) WITH synchronous_updates = true
CREATE MATERIALIZED VIEW grouped AS SELECT digit, sum(twice) AS sum FROM computed GROUP BY digit
CREATE MATERIALIZED VIEW whole AS SELECT sum(total) AS sum FROM orders WITH query_rewrite = true
CREATE MATERIALIZED VIEW joined AS SELECT name FROM customers c JOIN orders o ON c.id = customer PRIMARY KEY (customer, o.id)
INSERT INTO customers (id, name) VALUES (1, 'Ann')
INSERT INTO orders (id, customer, total) VALUES (7, 1, 23)
