-- URLs and addresses.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, s STRING
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_urls.json', 'format' = 'json');

SELECT id, PARSE_URL(s, 'HOST') AS c1, PARSE_URL(s, 'PATH') AS c2, PARSE_URL(s, 'QUERY') AS c3, PARSE_URL(s, 'REF') AS c4,
  PARSE_URL(s, 'PROTOCOL') AS c5, PARSE_URL(s, 'FILE') AS c6, PARSE_URL(s, 'AUTHORITY') AS c7, PARSE_URL(s, 'USERINFO') AS c8,
  PARSE_URL(s, 'QUERY', 'channel_id') AS c9, PARSE_URL(s, 'QUERY', 'e') AS c10, PARSE_URL(s, 'HOST', 'q') AS c11,
  URL_ENCODE(s) AS c12, URL_DECODE(s) AS c13, INET_ATON(s) AS c14, REGEXP_EXTRACT(s, '(&|^)channel_id=([^&]*)', 2) AS c15,
  SPLIT_INDEX(s, '/', 3) AS c16, CASE WHEN id NOT IN (9) THEN JSON_QUOTE(s) END AS c17, REVERSE(s) AS c18, RIGHT(s, 2) AS c19,
  CASE WHEN id NOT IN (9) THEN LPAD(s, 20, '.') END AS c20
FROM t;
