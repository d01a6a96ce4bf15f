-- String functions and patterns.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, s STRING, p STRING, v VARCHAR(20), n INT, k INT
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_strings.json', 'format' = 'json');

SELECT id, SUBSTRING(s, n) AS c1, SUBSTRING(s, n, ABS(k)) AS c2, SUBSTRING(v, 2) AS c3, SUBSTRING('abc', 2, 1) AS c4,
  SUBSTR(s, n) AS c5, SUBSTR(s, n, ABS(k)) AS c6, SUBSTR(v, 2) AS c7, SUBSTR('abc', 2, 1) AS c8, SUBSTRING(s FROM n FOR k) AS c9,
  LEFT(s, n) AS c10, LEFT(v, n) AS c11, LEFT('ab', n) AS c12, RIGHT(s, n) AS c13, RIGHT(v, n) AS c14, RIGHT('ab', n) AS c15,
  REPEAT(s, n) AS c16, REPEAT(v, n) AS c17, REPEAT('ab', n) AS c18, LPAD(s, n, p) AS c19, LPAD(v, 7, 'xy') AS c20,
  RPAD(s, n, p) AS c21, RPAD(v, 7, 'xy') AS c22, POSITION(p IN s) AS c23, LOCATE(p, s) AS c24, LOCATE(p, s, n) AS c25,
  REPLACE(s, p, '-') AS c26, REPLACE(v, 'a', p) AS c27, TRANSLATE(s, 'aoa千', p) AS c28, TRANSLATE(v, p, 'XY') AS c29,
  SPLIT_INDEX(s, p, k) AS c30, SPLIT_INDEX(s, ',', n) AS c31, SPLIT_INDEX(v, ',', 0) AS c32, SPLIT_INDEX(s, 44, 1) AS c33,
  s || p AS c34, v || 'x' AS c35, 'a' || 'bc' AS c36, CONCAT('a', 'bc') AS c37, CONCAT(v) AS c38, CONCAT_WS(p, s, v) AS c39,
  CONCAT_WS('-', v, v, 'a') AS c40, CONCAT_WS('-', 'a', 'b') AS c41, STR_TO_MAP(s) AS c42, STR_TO_MAP(s, '[, ]', 'a') AS c43,
  FROM_BASE64(TO_BASE64(s)) AS c44, ELT(n, s, p, v) AS c45, ELT(k, 'a', 'bc') AS c46, s < p AS c47, v = 'abc ' AS c48,
  v IN ('abc', 'xx') AS c49, '' AS c50, POSITION(p IN s FROM 3) AS c51, INSTR(s, p, n) AS c52, INSTR(s, p, n, 2) AS c53,
  CASE WHEN id NOT IN (7) THEN OVERLAY(s PLACING p FROM n) END AS c54,
  CASE WHEN id NOT IN (4, 7) THEN OVERLAY(s PLACING 'XY' FROM n FOR k) END AS c55, OVERLAY(v PLACING 'XY' FROM 2) AS c56,
  s LIKE v AS c57, s LIKE 'a\-%' AS c58, v LIKE 'a\%' AS c59, s LIKE '%k\_%' AS c60, s LIKE '%f\_x_y' AS c61,
  MD5(CAST(s AS BYTES)) AS c62, TO_BASE64(CAST(s AS BYTES)) AS c63, s LIKE '%' AS c64, s LIKE '' AS c65, s LIKE 'a%' AS c66,
  s LIKE '%の' AS c67, s LIKE '%a%a%' AS c68, s LIKE '___' AS c69, s LIKE '_代%' AS c70, s LIKE '%.%' AS c71,
  CASE WHEN id NOT IN (8) THEN s LIKE 'a%5_' END AS c72, s LIKE '%f!_%' ESCAPE '!' AS c73, s LIKE 'abc%abc' AS c74,
  s LIKE '%a_,' AS c75, s SIMILAR TO '(a|k)%' AS c76, s SIMILAR TO '[a-c]+' AS c77, s SIMILAR TO 'a{3},%' AS c78,
  s SIMILAR TO '%[[:DIGIT:]]%' AS c79, s SIMILAR TO 'a.c' AS c80, s SIMILAR TO '[^a]%' AS c81,
  s SIMILAR TO '%!_%' ESCAPE '!' AS c82, CAST(s AS CHAR(5)) AS c83, CAST(s AS VARCHAR(3)) AS c84, CAST(s AS BYTES) AS c85,
  CAST(s AS BINARY(4)) AS c86, CAST(s AS VARBINARY(2)) AS c87, CAST(CAST(s AS BYTES) AS STRING) AS c88,
  DECODE(ENCODE(s, 'UTF-16'), 'UTF-16') AS c89, ENCODE(p, 'UTF-8') AS c90, ENCODE(p, 'ISO-8859-1') AS c91
FROM t;
