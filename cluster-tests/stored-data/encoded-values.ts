// The content of the archive 73487bfe-values, which write-three-nodes.ts creates: sets and maps whose equal elements have
// several encodings, and views with regular expressions over text that is not ASCII.
//
// FLUSHED_VALUES are in SSTables and in a backup. LOGGED_VALUES are only in the commit log, and node 3 lacks them.
import { type Results, replication } from "./three-nodes.ts"

export const VALUES_ARCHIVE = "73487bfe-values"

const IDS = "1, 2, 3, 4, 5"

function add(ids: string, phone: string, price: string): string {
  return `UPDATE ks.people SET phones = phones + {${phone}}, prices = prices + {${price}}, stock[${price}] = ${price.length},
    labels[${phone}] = '${price}' WHERE id IN (${ids})`
}

function remove(id: number, phone: string, price: string): string {
  return `UPDATE ks.people SET phones = phones - {${phone}}, prices = prices - {${price}}, stock = stock - {${price}},
    labels = labels - {${phone}} WHERE id = ${id}`
}

const PHONE = "{number: '555'}"

export const FLUSHED_VALUES = [
  `CREATE KEYSPACE ks ${replication(3)}`,
  "CREATE TYPE ks.phone (number text)",
  `CREATE TABLE ks.people (id int PRIMARY KEY, phones set<frozen<phone>>, labels map<frozen<phone>, text>,
    prices set<decimal>, stock map<decimal, int>, spans set<frozen<tuple<int, int>>>)`,
  "CREATE INDEX ON ks.people (prices)",
  "CREATE INDEX ON ks.people (KEYS(stock))",
  `CREATE MATERIALIZED VIEW ks.spent AS SELECT id, count(*) AS n, sum(price) AS total
    FROM ks.people, UNNEST(prices) AS price GROUP BY id`,
  add(IDS, PHONE, "2.5"),
  `UPDATE ks.people SET spans = spans + {(1)} WHERE id IN (${IDS})`,
  "ALTER TYPE ks.phone ADD country int",
  add("2", PHONE, "2.50"),
  "UPDATE ks.people SET spans = spans + {(1, null)} WHERE id = 2",
  remove(3, PHONE, "2.50"),
  "UPDATE ks.people SET spans = spans - {(1, null)} WHERE id = 3",

  "CREATE TABLE ks.towns (id int PRIMARY KEY, name text)",
  String.raw`CREATE MATERIALIZED VIEW ks.slugs AS SELECT regexp_replace(name, '\W', '', 'g') AS slug, id FROM ks.towns
    PRIMARY KEY (slug, id)`,
  String.raw`CREATE MATERIALIZED VIEW ks.one_word AS SELECT id FROM ks.towns WHERE name ~ '^\w+$'`,
  "CREATE MATERIALIZED VIEW ks.letters AS SELECT id FROM ks.towns WHERE name SIMILAR TO '[[:alpha:]]+'",
  "INSERT INTO ks.towns (id, name) VALUES (1, 'Oslo')",
  "INSERT INTO ks.towns (id, name) VALUES (2, 'Reykjavík')",
  "WAIT FOR ALL VIEWS IN KEYSPACE ks",
]

export const LOGGED_VALUES = [
  add("4", PHONE, "2.500"),
  remove(5, PHONE, "2.500"),
  "INSERT INTO ks.towns (id, name) VALUES (3, 'São Paulo')",
]

/** Elements are identified by their bytes, and the classes of regular expressions have only ASCII characters. */
export const VALUES_RESULTS: Results = {
  [`SELECT id, collection_count(phones), collection_count(labels), collection_count(prices), collection_count(stock)
    FROM ks.people`]: ["1 1 1 1 1", "2 2 2 2 2", "3 1 1 1 1", "4 2 2 2 2", "5 1 1 1 1"],
  "SELECT id, collection_count(spans) FROM ks.people": ["1 1", "2 2", "3 1", "4 1", "5 1"],
  "SELECT id, cast(n AS int) FROM ks.spent": ["1 1", "2 2", "3 1", "4 2", "5 1"],
  "SELECT id, slug FROM ks.slugs": ["1 Oslo", "2 Reykjavk", "3 SoPaulo"],
  "SELECT id FROM ks.one_word": ["1"],
  "SELECT id FROM ks.letters": ["1"],
}
