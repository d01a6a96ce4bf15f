-- Raises an alert when a device has sent nothing for five seconds.
CREATE TEMPORARY TABLE heartbeats (device STRING, arrived AS PROCTIME())
WITH ('connector' = 'stream', 'stream' = 'starter-in', 'format' = 'json');

CREATE TEMPORARY TABLE alerts (device STRING, alert STRING)
WITH ('connector' = 'stream', 'stream' = 'starter-out', 'format' = 'json');

-- A session ends, and emits its row, when its device falls silent.
INSERT INTO alerts
SELECT device, 'silent'
FROM SESSION(TABLE heartbeats PARTITION BY device, DESCRIPTOR(arrived), INTERVAL '5' SECOND)
GROUP BY device, window_start, window_end;
