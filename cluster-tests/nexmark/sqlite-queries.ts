// The Nexmark queries for SQLite, in which times are milliseconds. They avoid the constructs that the views use, so that
// a misunderstanding is not repeated here: rankings are correlated subqueries, and texts are parsed in JavaScript.
import { DatabaseSync } from "node:sqlite"

const DAY = "date(at / 1000, 'unixepoch')"
const MINUTE = "strftime('%H:%M', at / 1000, 'unixepoch')"
const BID = "id, auction, bidder, price"
const COUNTS = [counts("id", "bids"), counts("bidder", "bidders"), counts("auction", "auctions")].join()
const WINNERS = `SELECT a.*, b.id bid, bidder, price, b.at bid_at, b.extra bid_extra FROM auctions a, bids b
  WHERE b.id = (SELECT id FROM bids WHERE auction = a.id AND at >= a.at AND at <= a.expires ORDER BY -price, at, id)`

export const QUERIES: Readonly<Record<string, string>> = {
  q0: `SELECT ${BID}, at, extra FROM bids`,
  q1: "SELECT id, auction, bidder, price * 908 / 1000.0 euros, at, extra FROM bids",
  q2: "SELECT id, auction, price FROM bids WHERE auction / 123 * 123 = auction",
  q3: `SELECT seller, a.id auction, name, city, state FROM people p, auctions a
    WHERE seller = p.id AND category = 10 AND (state = 'CA' OR state = 'ID' OR state = 'OR')`,
  q4: `SELECT category, avg(price) average FROM (${WINNERS}) GROUP BY 1`,
  q5: `WITH counted AS (SELECT (at / 2000 - column1) * 2000 window_start, auction, count(*) bids
      FROM bids, (VALUES (0), (1), (2), (3), (4)) GROUP BY 1, 2)
    SELECT * FROM counted WHERE (window_start, bids) IN (SELECT window_start, max(bids) FROM counted GROUP BY 1)`,
  q6: `WITH sales AS (${WINNERS}) SELECT seller, avg(price) average FROM sales s
    WHERE id IN (SELECT id FROM sales WHERE seller = s.seller ORDER BY -expires, id LIMIT 10) GROUP BY 1`,
  q7: `SELECT at - at % 10000 window_start, ${BID}, at, extra FROM bids
    WHERE (at / 10000, price) IN (SELECT at / 10000, max(price) FROM bids GROUP BY 1)`,
  q8: `SELECT id, name, at - at % 10000 window_start FROM people
    WHERE (id, at / 10000) IN (SELECT seller, at / 10000 FROM auctions)`,
  q9: WINNERS,
  q10: `SELECT ${DAY} day, ${MINUTE} minute, ${BID}, at, extra FROM bids`,
  q11: `WITH ends AS MATERIALIZED (SELECT bidder, at FROM bids b
      WHERE NOT EXISTS (SELECT 1 FROM bids WHERE bidder = b.bidder AND at - b.at BETWEEN 1 AND 10000))
    SELECT bidder, (SELECT min(at) + 10000 FROM ends WHERE bidder = b.bidder AND at >= b.at) window_end,
      min(at) window_start, count(*) bids FROM bids b GROUP BY 1, 2`,
  q12: `SELECT bidder, received / 10000 * 10000 window_start, (received / 10000 + 1) * 10000 window_end, count(*) bids
    FROM bids JOIN arrivals USING (id) GROUP BY 1, 2`,
  q13: `SELECT l.id label_id, b.id, auction, bidder, price, at, label FROM labels l, bids b
    WHERE (auction - l.id) % 10000 = 0`,
  q14: `SELECT id, auction, bidder, price * 908 / 1000.0 euros, at, extra, count_c(extra) letters,
      iif(at / 3600000 % 24 IN (7, 19), 'other', iif((at / 3600000 + 4) % 24 < 11, 'night', 'day')) time_of_day
    FROM bids WHERE price * 908 > 1e9 AND price * 908 < 5e10`,
  q15: `SELECT ${DAY} day, ${COUNTS} FROM bids GROUP BY 1`,
  q16: `SELECT channel, ${DAY} day, max(${MINUTE}) last_minute, ${COUNTS} FROM bids GROUP BY 1, 2`,
  q17: `SELECT auction, ${DAY} day, ${counts("id", "bids")}, min(price) lowest, max(price) highest,
    avg(price) average, sum(price) total FROM bids GROUP BY 1, 2`,
  q18: `SELECT * FROM bids b WHERE NOT EXISTS
    (SELECT 1 FROM bids WHERE auction = b.auction AND bidder = b.bidder AND (-at, id) < (-b.at, b.id))`,
  q19: `SELECT *, (SELECT count(*) FROM bids WHERE auction = b.auction AND (-price, id) <= (-b.price, b.id)) place
    FROM bids b WHERE place < 11`,
  q20: `SELECT b.*, item, description, initial_bid, reserve, seller, category, a.at opened, expires, a.extra auction_extra
    FROM auctions a, bids b WHERE auction = a.id AND category = 10`,
  q21: `SELECT ${BID}, channel, id_of(channel, url) channel_id FROM bids WHERE channel_id NOT NULL`,
  q22: `SELECT ${BID}, channel, directory(url, 1) directory1, directory(url, 2) directory2, directory(url, 3) directory3
    FROM bids`,
}

/** Returns an empty database with the tables and functions that the queries use. */
export function openSqlite(): DatabaseSync {
  const sqlite = new DatabaseSync(":memory:")
  sqlite.exec(`
    CREATE TABLE people (id INTEGER PRIMARY KEY, name, email, card, city, state, at INT, extra);
    CREATE TABLE auctions (id INTEGER PRIMARY KEY, item, description, initial_bid INT, reserve INT, seller INT,
      category INT, at INT, expires INT, extra);
    CREATE TABLE bids (id INTEGER PRIMARY KEY, auction INT, bidder INT, price INT, channel, url, at INT, extra);
    CREATE TABLE arrivals (id INTEGER PRIMARY KEY, received INT);
    CREATE TABLE labels (id INTEGER PRIMARY KEY, label)`)
  sqlite.function("count_c", (text) => String(text).match(/c/g)?.length ?? 0)
  sqlite.function("directory", (url, depth) => new URL(String(url)).pathname.split("/")[Number(depth)]!)
  sqlite.function("id_of", (channel, url) => {
    const index = ["APPLE", "GOOGLE", "FACEBOOK", "BAIDU"].indexOf(String(channel).toUpperCase())
    return index >= 0 ? String(index) : new URL(String(url)).searchParams.get("channel_id")
  })
  return sqlite
}

/** Counts the different values of a column, in total and for each price range. */
function counts(column: string, name: string): string {
  const ranges = ["low", "middle", "high"].map(
    (range, index) =>
      `count(DISTINCT iif((price >= 1e4) + (price >= 1e6) = ${index}, ${column}, NULL)) ${range}_${name}`,
  )
  return `count(DISTINCT ${column}) ${name}, ${ranges.join()}`
}
