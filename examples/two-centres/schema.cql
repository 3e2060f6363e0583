CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3, 'datacenter2': 3};

CREATE TABLE shop.orders (id uuid PRIMARY KEY, product text, quantity int);

CREATE MATERIALIZED VIEW shop.sales AS SELECT product, sum(quantity) AS sold FROM shop.orders GROUP BY product;
