-- The sample data of the manual on views (docs/views/concepts.md) and its tutorials.
CREATE KEYSPACE market WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};
USE market;

CREATE TABLE customers (id int PRIMARY KEY, name text, email text, country text);
CREATE TABLE products (name text PRIMARY KEY, category text, price decimal, tags set<text>);
CREATE TABLE orders (
  id int PRIMARY KEY, customer int, product text, quantity int, amount decimal, status text, at timestamp,
  shipped timestamp
);
CREATE TABLE reviews (product text, id int, customer int, stars int, at timestamp, PRIMARY KEY (product, id));

-- Edsger has no country and no orders.
INSERT INTO customers (id, name, email, country) VALUES (1, 'Ada', 'Ada@example.com', 'GB');
INSERT INTO customers (id, name, email, country) VALUES (2, 'Grace', 'grace@example.org', 'US');
INSERT INTO customers (id, name, email, country) VALUES (3, 'Alan', 'alan@example.com', 'GB');
INSERT INTO customers (id, name, email) VALUES (4, 'Edsger', 'edsger@example.net');

-- The kettle has no orders and no reviews.
INSERT INTO products (name, category, price, tags) VALUES ('tea', 'drinks', 4.50, {'organic', 'gift'});
INSERT INTO products (name, category, price, tags) VALUES ('coffee', 'drinks', 8.00, {'organic'});
INSERT INTO products (name, category, price, tags) VALUES ('mug', 'kitchen', 12.00, {'gift'});
INSERT INTO products (name, category, price) VALUES ('kettle', 'kitchen', 40.00);

-- Order 6 is a guest's, so it has no customer.
INSERT INTO orders (id, customer, product, quantity, amount, status, at, shipped)
  VALUES (1, 1, 'tea', 2, 9.00, 'paid', '2026-05-01 09:10Z', '2026-05-02 08:00Z');
INSERT INTO orders (id, customer, product, quantity, amount, status, at, shipped)
  VALUES (2, 2, 'coffee', 3, 24.00, 'paid', '2026-05-01 09:40Z', '2026-05-04 12:00Z');
INSERT INTO orders (id, customer, product, quantity, amount, status, at)
  VALUES (3, 1, 'mug', 1, 12.00, 'paid', '2026-05-01 14:00Z');
INSERT INTO orders (id, customer, product, quantity, amount, status, at)
  VALUES (4, 3, 'tea', 4, 18.00, 'paid', '2026-05-02 10:30Z');
INSERT INTO orders (id, customer, product, quantity, amount, status, at)
  VALUES (5, 1, 'tea', 1, 4.50, 'open', '2026-05-02 11:00Z');
INSERT INTO orders (id, product, quantity, amount, status, at)
  VALUES (6, 'coffee', 1, 8.00, 'open', '2026-05-03 16:20Z');

INSERT INTO reviews (product, id, customer, stars, at) VALUES ('tea', 1, 1, 5, '2026-05-03 18:00Z');
INSERT INTO reviews (product, id, customer, stars, at) VALUES ('tea', 2, 3, 4, '2026-05-05 07:30Z');
INSERT INTO reviews (product, id, customer, stars, at) VALUES ('coffee', 3, 2, 3, '2026-05-06 12:00Z');
