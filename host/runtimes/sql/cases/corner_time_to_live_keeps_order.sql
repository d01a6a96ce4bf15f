SET 'table.exec.state.ttl' = '1 h';
CREATE TABLE g (i INT, ts AS TIMESTAMP '2025-01-01 00:00:00.000', WATERMARK FOR ts AS ts)
WITH ('connector' = 'datagen', 'fields.i.kind' = 'sequence', 'fields.i.start' = '1', 'fields.i.end' = '3');
SELECT ARRAY_AGG(least) AS firsts FROM (SELECT MIN(i) AS least FROM g GROUP BY MOD(i, 2));
