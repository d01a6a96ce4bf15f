CREATE TABLE g (i INT, ts AS TIMESTAMP '2025-01-01 00:00:00.000', WATERMARK FOR ts AS ts)
WITH ('connector' = 'datagen', 'fields.i.kind' = 'sequence', 'fields.i.start' = '1', 'fields.i.end' = '3');
SELECT i FROM g QUALIFY ROW_NUMBER() OVER (PARTITION BY i ORDER BY ts) = 1;
