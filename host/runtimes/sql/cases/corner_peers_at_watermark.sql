CREATE TABLE g (i INT, ts AS TIMESTAMP '2025-01-01 00:00:00.000', WATERMARK FOR ts AS ts)
WITH ('connector' = 'datagen', 'fields.i.kind' = 'sequence', 'fields.i.start' = '1', 'fields.i.end' = '3');
SELECT i, COUNT(*) OVER (ORDER BY ts) AS peers, ROW_NUMBER() OVER (ORDER BY ts, i DESC) AS place FROM g;
