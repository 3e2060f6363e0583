ALTER TABLE orders ADD discount int;
CREATE OR REPLACE MATERIALIZED VIEW sales AS
  SELECT product, sum(amount - coalesce(discount, 0)) AS revenue, count(*) AS n FROM orders GROUP BY product;
CREATE INDEX ON sales (n);
CREATE MATERIALIZED VIEW busiest AS SELECT max(n) AS n FROM sales;
ALTER TABLE orders DROP legacy;
INSERT INTO orders (id, product, amount, discount) VALUES (-1, 3, 10, 4);
