CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};

CREATE TABLE shop.seats (seat int PRIMARY KEY, customer text, version int);
CREATE TABLE shop.payments (customer text, id timeuuid, amount int, PRIMARY KEY (customer, id));
CREATE TABLE shop.tickets (customer text PRIMARY KEY, seat int);

CREATE MATERIALIZED VIEW shop.tickets_by_seat AS SELECT * FROM shop.tickets
  WHERE seat IS NOT NULL AND customer IS NOT NULL PRIMARY KEY (seat, customer);
