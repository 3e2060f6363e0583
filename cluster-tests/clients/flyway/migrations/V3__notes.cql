ALTER MATERIALIZED VIEW sales RENAME TO product_sales;
ALTER TABLE orders ADD note text;
