USE nexmark;

-- Every bid, unchanged.
CREATE MATERIALIZED VIEW q0 AS
  SELECT id, auction, bidder, price, at, extra FROM bids;

-- Bids with their prices converted from dollars to euros.
CREATE MATERIALIZED VIEW q1 AS
  SELECT id, auction, bidder, CAST(price AS decimal) * 0.908 AS euros, at, extra FROM bids;

-- The bids on every 123rd auction.
CREATE MATERIALIZED VIEW q2 AS
  SELECT id, auction, price FROM bids WHERE auction % 123 = 0;

-- Who sells items of category 10 in Oregon, Idaho or California?
CREATE MATERIALIZED VIEW q3 AS
  SELECT a.seller, a.id AS auction, p.name, p.city, p.state
  FROM auctions a JOIN people p ON p.id = a.seller
  WHERE a.seller IS NOT NULL AND a.category = 10 AND p.state IN ('OR', 'ID', 'CA');

-- The average winning price in each category.
CREATE MATERIALIZED VIEW q4 AS
  SELECT category, avg(CAST(price AS double)) AS average
  FROM (
    SELECT a.id, a.category, max(b.price) AS price
    FROM auctions a JOIN bids b ON b.auction = a.id AND b.at BETWEEN a.at AND a.expires
    WHERE b.auction IS NOT NULL GROUP BY a.id, a.category)
  WHERE category IS NOT NULL GROUP BY category;

-- The auctions with the most bids in each window of 10 seconds. A window starts every 2 seconds.
CREATE MATERIALIZED VIEW q5 AS
  SELECT window_start, auction, count(*) AS bids
  FROM hop(bids, at, 2s, 10s) WHERE auction IS NOT NULL GROUP BY window_start, auction
  QUALIFY rank() OVER (PARTITION BY window_start ORDER BY count(*) DESC) = 1;

-- The average winning price of each seller's last 10 sales.
CREATE MATERIALIZED VIEW q6 AS
  SELECT seller, avg(CAST(price AS double)) AS average
  FROM (
    SELECT * FROM (
      SELECT a.id, a.seller, a.expires, max(b.price) AS price
      FROM auctions a JOIN bids b ON b.auction = a.id AND b.at BETWEEN a.at AND a.expires
      WHERE b.auction IS NOT NULL GROUP BY a.id, a.seller, a.expires)
    WHERE seller IS NOT NULL AND expires IS NOT NULL
    QUALIFY row_number() OVER (PARTITION BY seller ORDER BY expires DESC) <= 10)
  GROUP BY seller;

-- The highest bids in each window of 10 seconds.
CREATE MATERIALIZED VIEW q7 AS
  SELECT window_start, id, auction, bidder, price, at, extra
  FROM tumble(bids, at, 10s) WHERE price IS NOT NULL
  QUALIFY rank() OVER (PARTITION BY window_start ORDER BY price DESC) = 1;

-- People who registered and opened an auction in the same window of 10 seconds.
CREATE MATERIALIZED VIEW q8 AS
  SELECT p.id, p.name, floor(p.at, 10s) AS window_start
  FROM people p JOIN auctions a ON a.seller = p.id AND floor(a.at, 10s) = floor(p.at, 10s)
  WHERE a.seller IS NOT NULL AND a.at IS NOT NULL AND p.at IS NOT NULL
  GROUP BY p.id, p.name, window_start;

-- Each auction with its winning bid: the highest while it was open, and the earliest among equals.
CREATE MATERIALIZED VIEW q9 AS
  SELECT DISTINCT ON (a.id) a.*, b.id AS bid, b.bidder, b.price, b.at AS bid_at, b.extra AS bid_extra
  FROM auctions a JOIN bids b ON b.auction = a.id AND b.at BETWEEN a.at AND a.expires
  WHERE b.auction IS NOT NULL AND b.price IS NOT NULL
  ORDER BY a.id, b.price DESC, b.at;

-- A log of bids, with one partition for each minute.
CREATE MATERIALIZED VIEW q10 AS
  SELECT to_char(at, 'YYYY-MM-DD') AS day, to_char(at, 'HH24:MI') AS minute, id, auction, bidder, price, at, extra
  FROM bids WHERE at IS NOT NULL
  PRIMARY KEY ((day, minute), id);

-- The number of bids in each session of a bidder. A session ends after 10 seconds without a bid. lag() finds the bids
-- that start one, and a running maximum gives every bid the latest start.
CREATE MATERIALIZED VIEW q11 AS
  WITH pauses AS (
    SELECT bidder, at, at - lag(at) OVER (PARTITION BY bidder ORDER BY at) AS pause
    FROM bids WHERE bidder IS NOT NULL AND at IS NOT NULL),
  sessions AS (
    SELECT bidder, at,
      max(at) FILTER (WHERE pause IS NULL OR pause > interval '10 seconds') OVER (PARTITION BY bidder ORDER BY at)
        AS window_start
    FROM pauses)
  SELECT bidder, window_start, max(at) + interval '10 seconds' AS window_end, count(*) AS bids
  FROM sessions WHERE window_start IS NOT NULL GROUP BY bidder, window_start;

-- The number of each bidder's bids in each 10 seconds of processing time.
CREATE MATERIALIZED VIEW q12 AS
  SELECT bidder, window_start, window_end, count(*) AS bids
  FROM tumble(bids, received, 10s) WHERE bidder IS NOT NULL GROUP BY bidder, window_start, window_end;

-- Bids with a value from a lookup table.
CREATE MATERIALIZED VIEW q13 AS
  SELECT b.auction % 10000 AS label_id, b.id, b.auction, b.bidder, b.price, b.at, l.label
  FROM bids b JOIN labels l ON l.id = b.auction % 10000 WHERE b.auction IS NOT NULL;

-- Bids of 1 to 50 million euros, with the time of day and the number of times that "c" occurs in their text.
CREATE MATERIALIZED VIEW q14 AS
  SELECT id, auction, bidder, CAST(price AS decimal) * 0.908 AS euros, at, extra,
    CASE WHEN hour(at) BETWEEN 8 AND 18 THEN 'day' WHEN hour(at) NOT BETWEEN 7 AND 19 THEN 'night' ELSE 'other' END
      AS time_of_day,
    length(extra) - length(replace(extra, 'c', '')) AS letters
  FROM bids WHERE euros > 1000000 AND euros < 50000000;

-- Each day's bids, bidders and auctions, in total and in three price ranges.
CREATE MATERIALIZED VIEW q15 AS
  SELECT to_char(at, 'YYYY-MM-DD') AS day,
    count(*) AS bids,
    count(*) FILTER (WHERE price < 10000) AS low_bids,
    count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
    count(*) FILTER (WHERE price >= 1000000) AS high_bids,
    count(DISTINCT bidder) AS bidders,
    count(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
    count(DISTINCT bidder) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bidders,
    count(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
    count(DISTINCT auction) AS auctions,
    count(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
    count(DISTINCT auction) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_auctions,
    count(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
  FROM bids WHERE at IS NOT NULL GROUP BY day;

-- The same for each channel, with the minute of its last bid.
CREATE MATERIALIZED VIEW q16 AS
  SELECT channel, to_char(at, 'YYYY-MM-DD') AS day, to_char(max(at), 'HH24:MI') AS last_minute,
    count(*) AS bids,
    count(*) FILTER (WHERE price < 10000) AS low_bids,
    count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
    count(*) FILTER (WHERE price >= 1000000) AS high_bids,
    count(DISTINCT bidder) AS bidders,
    count(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
    count(DISTINCT bidder) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bidders,
    count(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
    count(DISTINCT auction) AS auctions,
    count(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
    count(DISTINCT auction) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_auctions,
    count(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
  FROM bids WHERE channel IS NOT NULL AND at IS NOT NULL GROUP BY channel, day;

-- Each auction's bids and prices by day.
CREATE MATERIALIZED VIEW q17 AS
  SELECT auction, to_char(at, 'YYYY-MM-DD') AS day,
    count(*) AS bids,
    count(*) FILTER (WHERE price < 10000) AS low_bids,
    count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
    count(*) FILTER (WHERE price >= 1000000) AS high_bids,
    min(price) AS lowest, max(price) AS highest, avg(price) AS average, sum(CAST(price AS varint)) AS total
  FROM bids WHERE auction IS NOT NULL AND at IS NOT NULL GROUP BY auction, day;

-- Each bidder's last bid on each auction.
CREATE MATERIALIZED VIEW q18 AS
  SELECT DISTINCT ON (bidder, auction) id, auction, bidder, price, channel, url, at, extra FROM bids
  WHERE bidder IS NOT NULL AND auction IS NOT NULL AND at IS NOT NULL
  ORDER BY bidder, auction, at DESC;

-- The 10 highest bids on each auction.
CREATE MATERIALIZED VIEW q19 AS
  SELECT id, auction, bidder, price, channel, url, at, extra,
    row_number() OVER (PARTITION BY auction ORDER BY price DESC) AS place
  FROM bids WHERE auction IS NOT NULL AND price IS NOT NULL
  QUALIFY place <= 10;

-- Bids in category 10, with the details of their auctions.
CREATE MATERIALIZED VIEW q20 AS
  SELECT b.id, b.auction, b.bidder, b.price, b.channel, b.url, b.at, b.extra,
    a.item, a.description, a.initial_bid, a.reserve, a.seller, a.category, a.at AS opened, a.expires,
    a.extra AS auction_extra
  FROM bids b JOIN auctions a ON a.id = b.auction WHERE b.auction IS NOT NULL AND a.category = 10;

-- Bids with a channel id, which is fixed for four channels and otherwise a parameter of the URL.
CREATE MATERIALIZED VIEW q21 AS
  SELECT id, auction, bidder, price, channel,
    CASE lower(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
      ELSE split_part(split_part('&' || url, '&channel_id=', 2), '&', 1) END AS channel_id
  FROM bids
  WHERE lower(channel) IN ('apple', 'google', 'facebook', 'baidu') OR strpos('&' || url, '&channel_id=') > 0;

-- Bids with the first three directories of their URLs.
CREATE MATERIALIZED VIEW q22 AS
  SELECT id, auction, bidder, price, channel,
    split_part(url, '/', 4) AS directory1, split_part(url, '/', 5) AS directory2, split_part(url, '/', 6) AS directory3
  FROM bids;
