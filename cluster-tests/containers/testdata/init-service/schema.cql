CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1};
CREATE TABLE shop.items (id int PRIMARY KEY, name text);
INSERT INTO shop.items (id, name) VALUES (1, 'teapot');
