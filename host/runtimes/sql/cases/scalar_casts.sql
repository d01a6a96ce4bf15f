-- Strings read as numbers and times.
-- "id NOT IN" leaves out rows with a difference that docs/sql/differences.md lists.
CREATE TABLE t (
  id INT, s STRING
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_casts.json', 'format' = 'json');

SELECT id, TRY_CAST(s AS TINYINT) AS c1, TRY_CAST(s AS INT) AS c2, TRY_CAST(s AS BIGINT) AS c3, TRY_CAST(s AS FLOAT) AS c4,
  TRY_CAST(s AS DOUBLE) AS c5, CASE WHEN id NOT IN (8, 16) THEN TRY_CAST(s AS DECIMAL(4, 2)) END AS c6,
  TRY_CAST(s AS BOOLEAN) AS c7, TRY_CAST(s AS TIMESTAMP(0)) AS c8, TRY_CAST(s AS TIMESTAMP(3)) AS c9,
  TRY_CAST(s AS TIMESTAMP) AS c10, TRY_CAST(s AS TIMESTAMP_LTZ(9)) AS c11, TRY_CAST(s AS DATE) AS c12, TRY_CAST(s AS TIME) AS c13,
  CASE WHEN id NOT IN (31) THEN TRY_CAST(s AS TIME(3)) END AS c14, TO_TIMESTAMP(s) AS c15, UNIX_TIMESTAMP(s) AS c16,
  DATE_FORMAT(s, 'yyyy/MM/dd HH') AS c17, TO_TIMESTAMP(s, 'yyyy-MM-dd') AS c18, TO_TIMESTAMP(s, 'HH:mm') AS c19,
  TO_TIMESTAMP(s, 'yyyy-MM') AS c20, TO_TIMESTAMP(s, 'yyyy-MM-dd''T''HH:mm:ss') AS c21,
  TO_TIMESTAMP(s, 'yyyy-MM-dd HH:mm:ss.SSSSSSSSS') AS c22, TO_TIMESTAMP_LTZ(s, 'yyyy-MM-dd') AS c23,
  TO_TIMESTAMP_LTZ(s, 'HH:mm') AS c24, TO_TIMESTAMP_LTZ(s, 'yyyy-MM') AS c25,
  TO_TIMESTAMP_LTZ(s, 'yyyy-MM-dd''T''HH:mm:ss') AS c26, TO_TIMESTAMP_LTZ(s, 'yyyy-MM-dd HH:mm:ss.SSSSSSSSS') AS c27,
  UNIX_TIMESTAMP(s, 'yyyy-MM-dd') AS c28, UNIX_TIMESTAMP(s, 'HH:mm') AS c29, UNIX_TIMESTAMP(s, 'yyyy-MM') AS c30,
  UNIX_TIMESTAMP(s, 'yyyy-MM-dd''T''HH:mm:ss') AS c31, UNIX_TIMESTAMP(s, 'yyyy-MM-dd HH:mm:ss.SSSSSSSSS') AS c32
FROM t;
