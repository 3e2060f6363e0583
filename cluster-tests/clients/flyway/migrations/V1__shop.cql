CREATE TABLE orders (id int PRIMARY KEY, product int, amount int, legacy int);
CREATE MATERIALIZED VIEW sales AS
  SELECT product, sum(amount + legacy) AS revenue FROM orders GROUP BY product;
CREATE MATERIALIZED VIEW best AS SELECT product, revenue FROM sales ORDER BY revenue DESC LIMIT 1;
