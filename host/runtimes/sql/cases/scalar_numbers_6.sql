-- Arithmetic, rounding, casts and common types of numbers.
CREATE TABLE t (
  id INT, y TINYINT, h SMALLINT, i INT, l BIGINT, r FLOAT, f DOUBLE, d DECIMAL(10, 2), w DECIMAL(38, 18),
  z DECIMAL(38, 0), n INT, b BOOLEAN
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_numbers.json', 'format' = 'json');

SELECT id, JSON_STRING(r) AS c1, JSON_STRING(f) AS c2, JSON_STRING(d) AS c3, JSON_STRING(w) AS c4, JSON_STRING(b) AS c5,
  JSON_ARRAY(r, f, d, w) AS c6, PRINTF('%d|%5d|%-5d|%05d|%,d|%+d', i, y, y, y, l, y) AS c7, PRINTF('%x %X %o', i, y, l) AS c8,
  PRINTF('%f %.2f %10.1f %e %,.0f', f, f, r, f, f) AS c9, PRINTF('%s %s %s %b %%', d, f, b, b) AS c10,
  PRINTF('%2$s %1$S %.2s', b, i) AS c11, PRINTF('%d', f) AS c12, PRINTF('%s %s', i) AS c13, INET_NTOA(i) AS c14,
  INET_NTOA(l) AS c15, f + r AS c16, r + 1e0 AS c17, r * 2 AS c18, r / 2.0 AS c19, 00.5 AS c20, 0.000 AS c21, -0.908 AS c22,
  w * w / w AS c23, d / d / d AS c24, w / 3 AS c25, z / 7.0 AS c26, z * 0.1 AS c27, d * d * d * d AS c28,
  CAST(d AS DECIMAL) AS c29, r = 1.5 AS c30, r = -0.1 AS c31, f = 0.000125 AS c32, y + 1 AS c33, h * h AS c34,
  MOD(l, 123) = 0 AS c35, ROUND(f / 3, 2) AS c36, ROUND(i * 100.0 / l, 2) AS c37, CAST(f / 3 AS STRING) AS c38,
  CAST(1.005 AS DECIMAL(3, 2)) AS c39, CAST(3.7 AS INT) AS c40, CAST(1.50 AS STRING) AS c41, CAST(1e0 AS STRING) AS c42,
  CAST(TRUE AS STRING) AS c43, 7 / 2 AS c44, 7.0 / 2 AS c45, ROUND(2.5) AS c46, FLOOR(-0.5) AS c47, NULLIF(i, 3.0) AS c48,
  d > '3.5' AS c49, COALESCE(d, 0) AS c50, COALESCE(y, 0) AS c51, COALESCE(r, f) AS c52, COALESCE(f, 0) AS c53,
  COALESCE(0, d) AS c54, COALESCE(1, 0.5) AS c55, COALESCE(l, 0) AS c56, COALESCE(r, 0.5) AS c57, COALESCE(w, d) AS c58,
  COALESCE(1.5, 10.25) AS c59, IFNULL(d, 0) AS c60, IFNULL(y, 0) AS c61, IFNULL(r, f) AS c62, IFNULL(f, 0) AS c63,
  IFNULL(0, d) AS c64, IFNULL(1, 0.5) AS c65, IFNULL(l, 0) AS c66, IFNULL(r, 0.5) AS c67, IFNULL(w, d) AS c68,
  IFNULL(1.5, 10.25) AS c69, IF(b, d, 0) AS c70, IF(b, y, 0) AS c71, IF(b, r, f) AS c72, IF(b, f, 0) AS c73, IF(b, 0, d) AS c74,
  IF(b, 1, 0.5) AS c75, IF(b, l, 0) AS c76, IF(b, r, 0.5) AS c77, IF(b, w, d) AS c78, IF(b, 1.5, 10.25) AS c79,
  CASE WHEN b THEN r ELSE f END AS c80, CASE WHEN b THEN f ELSE r END AS c81, CASE WHEN b THEN d ELSE 0 END AS c82,
  CASE WHEN b THEN 1 ELSE 0.5 END AS c83, CASE WHEN b THEN NULL ELSE d END AS c84, GREATEST(r, f) AS c85,
  IF(b, 'abc', 'd') AS c86, IF(b, 'a', 'b') AS c87, COALESCE(CASE WHEN b THEN 'a' END, 'bcd') AS c88,
  IFNULL(CASE WHEN b THEN 'a' END, 'bcd') AS c89, CASE WHEN id <> 3 THEN TRUNCATE(f, 1) END AS c90,
  CASE WHEN id < 5 THEN GREATEST(d, w) END AS c91
FROM t;
