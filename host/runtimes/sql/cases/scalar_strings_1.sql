-- String functions and patterns.
CREATE TABLE t (
  id INT, s STRING, p STRING, v VARCHAR(20), n INT, k INT
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_strings.json', 'format' = 'json');

SELECT id, UPPER(s) AS c1, UPPER(v) AS c2, UPPER('Ab ') AS c3, LOWER(s) AS c4, LOWER(v) AS c5, LOWER('Ab ') AS c6,
  INITCAP(s) AS c7, INITCAP(v) AS c8, INITCAP('Ab ') AS c9, TRIM(s) AS c10, TRIM(v) AS c11, TRIM('Ab ') AS c12, LTRIM(s) AS c13,
  LTRIM(v) AS c14, LTRIM('Ab ') AS c15, RTRIM(s) AS c16, RTRIM(v) AS c17, RTRIM('Ab ') AS c18, BTRIM(s) AS c19, BTRIM(v) AS c20,
  BTRIM('Ab ') AS c21, REVERSE(s) AS c22, REVERSE(v) AS c23, REVERSE('Ab ') AS c24, CHAR_LENGTH(s) AS c25, CHAR_LENGTH(v) AS c26,
  CHAR_LENGTH('Ab ') AS c27, ASCII(s) AS c28, ASCII(v) AS c29, ASCII('Ab ') AS c30, TO_BASE64(s) AS c31, TO_BASE64(v) AS c32,
  TO_BASE64('Ab ') AS c33, HEX(s) AS c34, HEX(v) AS c35, HEX('Ab ') AS c36, UNHEX(s) AS c37, UNHEX(v) AS c38, UNHEX('Ab ') AS c39,
  MD5(s) AS c40, MD5(v) AS c41, MD5('Ab ') AS c42, JSON_QUOTE(s) AS c43, JSON_QUOTE(v) AS c44, JSON_QUOTE('Ab ') AS c45,
  SHA1(p) AS c46, SHA224(p) AS c47, SHA256(p) AS c48, SHA384(p) AS c49, SHA512(p) AS c50, CHARACTER_LENGTH(p) AS c51,
  SHA2(p, 256) AS c52, SHA2(p, 224) AS c53, SHA2(p, k * 0 + 384) AS c54, LTRIM(s, p) AS c55, LTRIM(v, 'a ') AS c56,
  RTRIM(s, p) AS c57, RTRIM(v, 'a ') AS c58, BTRIM(s, p) AS c59, BTRIM(v, 'a ') AS c60, STARTSWITH(s, p) AS c61,
  STARTSWITH(v, 'a ') AS c62, ENDSWITH(s, p) AS c63, ENDSWITH(v, 'a ') AS c64, INSTR(s, p) AS c65, INSTR(v, 'a ') AS c66,
  SPLIT(s, p) AS c67, SPLIT(v, 'a ') AS c68, CONCAT(s, p) AS c69, CONCAT(v, 'a ') AS c70, GREATEST(s, p) AS c71,
  GREATEST(v, 'a ') AS c72, NULLIF(s, p) AS c73, NULLIF(v, 'a ') AS c74, COALESCE(s, p) AS c75, COALESCE(v, 'a ') AS c76,
  IFNULL(s, p) AS c77, IFNULL(v, 'a ') AS c78, TRIM(LEADING 'a' FROM s) AS c79, TRIM(LEADING 'a,' FROM s) AS c80,
  TRIM(LEADING  FROM s) AS c81, TRIM(LEADING p FROM s) AS c82, TRIM(TRAILING 'a' FROM s) AS c83,
  TRIM(TRAILING 'a,' FROM s) AS c84, TRIM(TRAILING  FROM s) AS c85, TRIM(TRAILING p FROM s) AS c86, TRIM(BOTH 'a' FROM s) AS c87,
  TRIM(BOTH 'a,' FROM s) AS c88, TRIM(BOTH  FROM s) AS c89, TRIM(BOTH p FROM s) AS c90, TRIM('a' FROM v) AS c91
FROM t;
