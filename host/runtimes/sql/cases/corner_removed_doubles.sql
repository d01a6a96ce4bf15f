-- A value that has left the frame leaves no trace. The rows of all corner_* cases are worked out from the standard.
SELECT * FROM (
  SELECT id, SUM(v) OVER w AS total, VAR_POP(v) OVER w AS spread
  FROM (VALUES (1, CAST('NaN' AS DOUBLE)), (2, 1e17), (3, 1e0), (4, 2e0), (5, 4e0)) AS t (id, v)
  WINDOW w AS (ORDER BY id ROWS 1 PRECEDING)
) WHERE id <> 3;
