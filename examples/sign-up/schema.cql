CREATE KEYSPACE site WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};
CREATE TABLE site.users (id int PRIMARY KEY, email text);
CREATE MATERIALIZED VIEW site.by_email AS SELECT email, id FROM site.users PRIMARY KEY (email, id);
