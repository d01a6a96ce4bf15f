-- String functions and patterns.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, s STRING, p STRING, v VARCHAR(20), n INT, k INT
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_strings.json', 'format' = 'json');

SELECT id, ENCODE(p, 'us-ascii') AS c1, ENCODE(p, 'UTF-16') AS c2, ENCODE(p, 'UTF-16LE') AS c3,
  DECODE(CAST(p AS BYTES), 'UTF-8') AS c4, DECODE(CAST(p AS BYTES), 'ISO-8859-1') AS c5,
  DECODE(CAST(p AS BYTES), 'US-ASCII') AS c6, DECODE(CAST(p AS BYTES), 'UTF-16BE') AS c7, REGEXP_REPLACE(s, '\w+', '#') AS c8,
  REGEXP_REPLACE(s, '\W', '#') AS c9, REGEXP_REPLACE(s, 'a*', '#') AS c10, REGEXP_REPLACE(s, '', '#') AS c11,
  REGEXP_REPLACE(s, '$', '#') AS c12, REGEXP_REPLACE(s, '\d+$', '#') AS c13, REGEXP_REPLACE(s, '\s*$', '#') AS c14,
  REGEXP_REPLACE(s, '^.', '#') AS c15, REGEXP_REPLACE(s, '\b', '#') AS c16, REGEXP_REPLACE(s, '(?i)[a-h]|über', '#') AS c17,
  REGEXP_REPLACE(s, '(?iu)über', '#') AS c18, REGEXP_REPLACE(s, '[^\d\s]', '#') AS c19,
  REGEXP_REPLACE(s, '\p{Alpha}', '#') AS c20, REGEXP_REPLACE(s, '\p{Lu}', '#') AS c21, REGEXP_REPLACE(s, '\p{IsHan}', '#') AS c22,
  REGEXP_REPLACE(s, '\Q.\E\d', '#') AS c23, REGEXP_REPLACE(s, '[a-z&&[^aeiou]]', '#') AS c24,
  REGEXP_REPLACE(s, '[\w-.]', '#') AS c25, REGEXP_REPLACE(s, '\x61{2}', '#') AS c26, REGEXP_REPLACE(s, '.+?,', '#') AS c27,
  REGEXP_REPLACE(s, '(?s).', '#') AS c28, REGEXP_REPLACE(s, '(?m)$', '#') AS c29, REGEXP_REPLACE(s, '\p{Punct}', '#') AS c30,
  REGEXP_REPLACE(s, '[]a]', '#') AS c31, REGEXP_REPLACE(s, '\<|\=', '#') AS c32, REGEXP_REPLACE(s, '(?<x>a)\h?', '#') AS c33,
  REGEXP_REPLACE(s, p, '#') AS c34, REGEXP_REPLACE(s, '(a)(.)', '$2$1') AS c35, REGEXP_REPLACE(s, '(a)(.)', '\$') AS c36,
  REGEXP_REPLACE(s, '(a)(.)', p) AS c37, REGEXP_REPLACE(v, '(a)(.)', '$2$1') AS c38, REGEXP_REPLACE(v, '(a)(.)', '\$') AS c39,
  REGEXP_REPLACE(v, '(a)(.)', p) AS c40, REGEXP(s, p) AS c41, REGEXP(s, '([a-z])(\d)?') AS c42, REGEXP(s, '(\d+)$') AS c43,
  REGEXP_EXTRACT(s, p) AS c44, REGEXP_EXTRACT(s, '([a-z])(\d)?') AS c45, REGEXP_EXTRACT(s, '(\d+)$') AS c46,
  REGEXP_COUNT(s, p) AS c47, REGEXP_COUNT(s, '([a-z])(\d)?') AS c48, REGEXP_COUNT(s, '(\d+)$') AS c49, REGEXP_INSTR(s, p) AS c50,
  REGEXP_INSTR(s, '([a-z])(\d)?') AS c51, REGEXP_INSTR(s, '(\d+)$') AS c52, REGEXP_SUBSTR(s, p) AS c53,
  REGEXP_SUBSTR(s, '([a-z])(\d)?') AS c54, REGEXP_SUBSTR(s, '(\d+)$') AS c55, REGEXP_EXTRACT_ALL(s, p) AS c56,
  REGEXP_EXTRACT_ALL(s, '([a-z])(\d)?') AS c57, REGEXP_EXTRACT_ALL(s, '(\d+)$') AS c58,
  REGEXP_EXTRACT(s, '([a-z])(\d)?', 0) AS c59, REGEXP_EXTRACT(s, '([a-z])(\d)?', 2) AS c60,
  REGEXP_EXTRACT(s, '([a-z])(\d)?', k) AS c61, REGEXP_EXTRACT(v, '([a-z])(\d)?', 0) AS c62,
  REGEXP_EXTRACT(v, '([a-z])(\d)?', 2) AS c63, REGEXP_EXTRACT(v, '([a-z])(\d)?', k) AS c64,
  REGEXP_EXTRACT_ALL(s, '([a-z])(\d)?', 0) AS c65, REGEXP_EXTRACT_ALL(s, '([a-z])(\d)?', 2) AS c66,
  REGEXP_EXTRACT_ALL(s, '([a-z])(\d)?', k) AS c67, REGEXP_EXTRACT_ALL(v, '([a-z])(\d)?', 0) AS c68,
  REGEXP_EXTRACT_ALL(v, '([a-z])(\d)?', 2) AS c69, REGEXP_EXTRACT_ALL(v, '([a-z])(\d)?', k) AS c70, IF(n > 0, v, 'x') AS c71,
  IF(n > 0, 'x', s) AS c72, CAST(v AS CHAR(5)) = 'abc' AS c73, CAST(v AS CHAR(5)) || '.' AS c74,
  v IN ('F', 'abc', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'xx') AS c75, s BETWEEN 'a' AND 'b' AS c76, LOWER(s) IN ('abc', '') AS c77,
  SPLIT_INDEX(s, '', 2) AS c78, SPLIT_INDEX(s, 'aa', 1) AS c79, LOCATE('a', s, 0) AS c80, LOCATE('a', s, 4) AS c81,
  INSTR(s, 'aa', -1, 2) AS c82, CASE WHEN id NOT IN (5, 8) THEN REGEXP_REPLACE(s, '(?m)^', '>') END AS c83,
  REGEXP_REPLACE(s, '[\u4e00-\u9fa5]', '') AS c84, REGEXP_REPLACE(s, '[a-c-e ]|\.$', '') AS c85,
  REGEXP_EXTRACT(s, '^(.*?)\s*$', 1) AS c86, REGEXP_REPLACE(s, '(?x) a b # both', '') AS c87,
  REGEXP_REPLACE(s, '[+--_]', '') AS c88, s || '\' LIKE '%\' AS c89, s NOT LIKE '%a%' AS c90
FROM t;
