-- Keeps a running total for each item.
CREATE TEMPORARY TABLE orders (item STRING, amount INT, arrived AS PROCTIME())
WITH ('connector' = 'stream', 'stream' = 'starter-in', 'format' = 'json');

CREATE TEMPORARY TABLE totals (item STRING, total INT)
WITH ('connector' = 'stream', 'stream' = 'starter-out', 'format' = 'json');

INSERT INTO totals
SELECT item, SUM(amount) OVER (PARTITION BY item ORDER BY arrived) FROM orders;
