-- Arithmetic, rounding, casts and common types of numbers.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, y TINYINT, h SMALLINT, i INT, l BIGINT, r FLOAT, f DOUBLE, d DECIMAL(10, 2), w DECIMAL(38, 18),
  z DECIMAL(38, 0), n INT, b BOOLEAN
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_numbers.json', 'format' = 'json');

SELECT id, w = f AS c1, w = d AS c2, w = z AS c3, w < l AS c4, w < f AS c5, w < d AS c6, w < z AS c7, i IN (3, 25) AS c8,
  i IN (3, NULL) AS c9, i IN (2.5, 10.55) AS c10, i IN (y, n) AS c11, i NOT IN (3, 25) AS c12, i NOT IN (3, NULL) AS c13,
  i NOT IN (2.5, 10.55) AS c14, i NOT IN (y, n) AS c15, d IN (3, 25) AS c16, d IN (3, NULL) AS c17, d IN (2.5, 10.55) AS c18,
  d IN (y, n) AS c19, d NOT IN (3, 25) AS c20, d NOT IN (3, NULL) AS c21, d NOT IN (2.5, 10.55) AS c22, d NOT IN (y, n) AS c23,
  f IN (3, 25) AS c24, f IN (3, NULL) AS c25, f IN (2.5, 10.55) AS c26, f IN (y, n) AS c27, f NOT IN (3, 25) AS c28,
  f NOT IN (3, NULL) AS c29, f NOT IN (2.5, 10.55) AS c30, f NOT IN (y, n) AS c31, COALESCE(n, l) AS c32, COALESCE(d, i) AS c33,
  COALESCE(h, r) AS c34, COALESCE(d, r) AS c35, COALESCE(d, w) AS c36, COALESCE(z, w) AS c37, COALESCE(n, 1.5) AS c38,
  IFNULL(n, l) AS c39, IFNULL(d, i) AS c40, IFNULL(h, r) AS c41, IFNULL(d, r) AS c42, IFNULL(d, w) AS c43, IFNULL(z, w) AS c44,
  IFNULL(n, 1.5) AS c45, NULLIF(n, l) AS c46, NULLIF(d, i) AS c47, NULLIF(h, r) AS c48, NULLIF(d, r) AS c49, NULLIF(d, w) AS c50,
  NULLIF(z, w) AS c51, NULLIF(n, 1.5) AS c52, IF(b, n, l) AS c53, IF(b, d, i) AS c54, IF(b, h, r) AS c55, IF(b, d, r) AS c56,
  IF(b, d, w) AS c57, IF(b, z, w) AS c58, IF(b, n, 1.5) AS c59, CASE WHEN b THEN y ELSE l END AS c60,
  CASE WHEN b THEN y ELSE w END AS c61, CASE WHEN b THEN y ELSE r END AS c62, CASE WHEN b THEN y ELSE 0.5 END AS c63,
  CASE WHEN b THEN d ELSE l END AS c64, CASE WHEN b THEN d ELSE w END AS c65, CASE WHEN b THEN d ELSE r END AS c66,
  CASE WHEN b THEN d ELSE 0.5 END AS c67, CASE WHEN b THEN z ELSE l END AS c68, CASE WHEN b THEN z ELSE w END AS c69,
  CASE WHEN b THEN z ELSE r END AS c70, CASE WHEN b THEN z ELSE 0.5 END AS c71, CASE WHEN b THEN r ELSE l END AS c72,
  CASE WHEN b THEN r ELSE w END AS c73, CASE WHEN b THEN r ELSE r END AS c74, CASE WHEN b THEN r ELSE 0.5 END AS c75,
  GREATEST(i, l) AS c76, GREATEST(f, r) AS c77, GREATEST(i, n, 4) AS c78, LEAST(i, l) AS c79, LEAST(f, r) AS c80,
  LEAST(i, n, 4) AS c81, i BETWEEN SYMMETRIC 30 AND n AS c82, b IS UNKNOWN AS c83, b IS NOT FALSE AS c84, b > FALSE AS c85,
  n IS DISTINCT FROM h AS c86, CASE n WHEN 1, 2 THEN 'few' ELSE 'other' END AS c87, CASE WHEN n <> 0 THEN 10 / n END AS c88,
  n = 0 OR 10 / n > 1 AS c89, IF(b, 'a', 'bcd') AS c90, TYPEOF(d) AS c91, i < '4' AS c92,
  CASE WHEN id NOT IN (1, 4) THEN b = 'true' END AS c93, i IN ('3') AS c94, JSON_STRING(l) AS c95
FROM t;
