-- Arithmetic, rounding, casts and common types of numbers.
CREATE TABLE t (
  id INT, y TINYINT, h SMALLINT, i INT, l BIGINT, r FLOAT, f DOUBLE, d DECIMAL(10, 2), w DECIMAL(38, 18),
  z DECIMAL(38, 0), n INT, b BOOLEAN
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_numbers.json', 'format' = 'json');

SELECT id, CEIL(w) AS c1, ROUND(i) AS c2, ROUND(l) AS c3, ROUND(r) AS c4, ROUND(f) AS c5, ROUND(d) AS c6, ROUND(w) AS c7,
  TRUNCATE(i) AS c8, TRUNCATE(l) AS c9, TRUNCATE(r) AS c10, TRUNCATE(d) AS c11, TRUNCATE(w) AS c12, -(y) AS c13, ABS(y) AS c14,
  ROUND(y) AS c15, ROUND(i, 1) AS c16, ROUND(i, -1) AS c17, ROUND(i, 5) AS c18, ROUND(l, 1) AS c19, ROUND(l, -1) AS c20,
  ROUND(l, 5) AS c21, ROUND(f, 1) AS c22, ROUND(f, -1) AS c23, ROUND(f, 5) AS c24, ROUND(d, 1) AS c25, ROUND(d, -1) AS c26,
  ROUND(d, 5) AS c27, ROUND(w, 1) AS c28, ROUND(w, -1) AS c29, ROUND(w, 5) AS c30, TRUNCATE(i, 1) AS c31, TRUNCATE(i, -1) AS c32,
  TRUNCATE(i, 5) AS c33, TRUNCATE(l, 1) AS c34, TRUNCATE(l, -1) AS c35, TRUNCATE(l, 5) AS c36, TRUNCATE(d, 1) AS c37,
  TRUNCATE(d, -1) AS c38, TRUNCATE(d, 5) AS c39, TRUNCATE(w, 1) AS c40, TRUNCATE(w, -1) AS c41, TRUNCATE(w, 5) AS c42,
  ROUND(r, n) AS c43, ROUND(f, n) AS c44, TRUNCATE(r, n) AS c45, SQRT(y) AS c46, SQRT(d / 10000000) AS c47, LN(y) AS c48,
  LN(d / 10000000) AS c49, LOG10(y) AS c50, LOG10(d / 10000000) AS c51, LOG2(y) AS c52, LOG2(d / 10000000) AS c53, LOG(y) AS c54,
  LOG(d / 10000000) AS c55, EXP(y) AS c56, EXP(d / 10000000) AS c57, SIN(y) AS c58, SIN(d / 10000000) AS c59, COS(y) AS c60,
  COS(d / 10000000) AS c61, TAN(y) AS c62, TAN(d / 10000000) AS c63, COT(y) AS c64, COT(d / 10000000) AS c65, ASIN(y) AS c66,
  ASIN(d / 10000000) AS c67, ACOS(y) AS c68, ACOS(d / 10000000) AS c69, ATAN(y) AS c70, ATAN(d / 10000000) AS c71, SINH(y) AS c72,
  SINH(d / 10000000) AS c73, COSH(y) AS c74, COSH(d / 10000000) AS c75, TANH(y) AS c76, TANH(d / 10000000) AS c77,
  DEGREES(y) AS c78, DEGREES(d / 10000000) AS c79, RADIANS(y) AS c80, RADIANS(d / 10000000) AS c81, POWER(y, n) AS c82,
  POWER(d, n) AS c83, ATAN2(y, n) AS c84, LOG(y, n) AS c85, LOG(d, n) AS c86, PI AS c87, PI() AS c88, E() AS c89, RAND(i) AS c90,
  RAND_INTEGER(i, 10) AS c91, RAND_INTEGER(i, 16) AS c92, CEILING(d) AS c93, BIN(y) AS c94, BIN(i) AS c95
FROM t;
