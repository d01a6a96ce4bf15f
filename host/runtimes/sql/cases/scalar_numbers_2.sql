-- Arithmetic, rounding, casts and common types of numbers.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, y TINYINT, h SMALLINT, i INT, l BIGINT, r FLOAT, f DOUBLE, d DECIMAL(10, 2), w DECIMAL(38, 18),
  z DECIMAL(38, 0), n INT, b BOOLEAN
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_numbers.json', 'format' = 'json');

SELECT id, z * y AS c1, z * l AS c2, z * f AS c3, z * d AS c4, z * w AS c5, z / y AS c6, z / l AS c7, z / f AS c8, z / d AS c9,
  z / w AS c10, h - i AS c11, h - z AS c12, h - r AS c13, h - 0.5 AS c14, d - i AS c15, d - z AS c16, d - r AS c17,
  d - 0.5 AS c18, w - i AS c19, w - z AS c20, w - r AS c21, w - 0.5 AS c22, r - i AS c23, r - z AS c24, r - r AS c25,
  r - 0.5 AS c26, MOD(y, y) AS c27, MOD(y, i) AS c28, MOD(y, d) AS c29, MOD(y, z) AS c30, MOD(l, y) AS c31, MOD(l, i) AS c32,
  MOD(l, d) AS c33, MOD(l, z) AS c34, MOD(d, y) AS c35, MOD(d, i) AS c36, MOD(d, d) AS c37, MOD(d, z) AS c38, MOD(w, y) AS c39,
  MOD(w, i) AS c40, MOD(w, d) AS c41, MOD(w, z) AS c42, CASE WHEN id NOT IN (3) THEN MOD(z, y) END AS c43,
  CASE WHEN id NOT IN (3) THEN MOD(z, i) END AS c44, MOD(z, d) AS c45, MOD(z, z) AS c46, l % 7 AS c47, l % 0.7 AS c48,
  d % 7 AS c49, d % 0.7 AS c50, 0.908 * l AS c51, 1.0 AS c52, 0.05 AS c53, .5 AS c54, 00.10 AS c55, 1. AS c56, 1e2 AS c57,
  1.5E-3 AS c58, 2147483648 AS c59, -2147483648 AS c60, 0.0 AS c61, 100.00 AS c62, d / 7.0 AS c63, i * 1.0 AS c64, 1 / 3.0 AS c65,
  f / 0 AS c66, -(i) AS c67, -(l) AS c68, -(r) AS c69, -(f) AS c70, -(d) AS c71, -(w) AS c72, ABS(i) AS c73, ABS(l) AS c74,
  ABS(r) AS c75, ABS(f) AS c76, ABS(d) AS c77, ABS(w) AS c78, SIGN(i) AS c79, SIGN(l) AS c80, SIGN(r) AS c81, SIGN(f) AS c82,
  SIGN(d) AS c83, SIGN(w) AS c84, FLOOR(i) AS c85, FLOOR(l) AS c86, FLOOR(r) AS c87, FLOOR(f) AS c88, FLOOR(d) AS c89,
  FLOOR(w) AS c90, CEIL(i) AS c91, CEIL(l) AS c92, CEIL(r) AS c93, CEIL(f) AS c94, CEIL(d) AS c95
FROM t;
