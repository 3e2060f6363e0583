CREATE KEYSPACE sensors WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};

CREATE TABLE sensors.devices (device text PRIMARY KEY);

-- Readings stay for two days. The short grace frees their space three hours after that, instead of ten days.
CREATE TABLE sensors.readings (device text, ts timestamp, value double, PRIMARY KEY (device, ts))
  WITH CLUSTERING ORDER BY (ts DESC) AND default_time_to_live = 172800 AND gc_grace_seconds = 10800
  AND compaction = {'class': 'TimeWindowCompactionStrategy',
    'compaction_window_unit': 'HOURS', 'compaction_window_size': 2};

-- Hours and days stay for a year. They keep the sum and the count, because an average of averages would be wrong.
CREATE TABLE sensors.hours (device text, hour timestamp, total double, samples bigint, PRIMARY KEY (device, hour))
  WITH default_time_to_live = 31536000;
CREATE MATERIALIZED VIEW sensors.open_hours AS
  SELECT device, date_trunc('hour', ts) AS hour, sum(value) AS total, count(value) AS samples
  FROM sensors.readings GROUP BY 1, 2
  WITH fills = {'table': 'hours'};

CREATE TABLE sensors.days (device text, day timestamp, total double, samples bigint, PRIMARY KEY (device, day))
  WITH default_time_to_live = 31536000;
CREATE MATERIALIZED VIEW sensors.open_days AS
  SELECT device, date_trunc('day', hour) AS day, sum(total) AS total, sum(samples)::bigint AS samples
  FROM sensors.hours GROUP BY 1, 2
  WITH fills = {'table': 'days'};
