CREATE KEYSPACE nexmark WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};

CREATE TABLE nexmark.people (
  id bigint PRIMARY KEY, name text, email text, card text, city text, state text, at timestamp, extra text);

CREATE TABLE nexmark.auctions (
  id bigint PRIMARY KEY, item text, description text, initial_bid bigint, reserve bigint, seller bigint, category int,
  at timestamp, expires timestamp, extra text);

-- `at` is the time of the event. `received` is its processing time, which inserts set to current_timestamp().
CREATE TABLE nexmark.bids (
  id bigint PRIMARY KEY, auction bigint, bidder bigint, price bigint, channel text, url text, at timestamp, extra text,
  received timestamp);

-- The lookup table of q13.
CREATE TABLE nexmark.labels (id bigint PRIMARY KEY, label text);
