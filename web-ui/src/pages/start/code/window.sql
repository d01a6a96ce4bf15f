-- Counts the views of each page in windows of five seconds.
CREATE TEMPORARY TABLE visits (page STRING, arrived AS PROCTIME())
WITH ('connector' = 'stream', 'stream' = 'starter-in', 'format' = 'json');

CREATE TEMPORARY TABLE counts (page STRING, views BIGINT)
WITH ('connector' = 'stream', 'stream' = 'starter-out', 'format' = 'json');

-- The wall clock closes a window even if no further event arrives.
INSERT INTO counts
SELECT page, COUNT(*)
FROM TUMBLE(TABLE visits, DESCRIPTOR(arrived), INTERVAL '5' SECOND)
GROUP BY page, window_start, window_end;
