WITH t AS (SELECT id, CAST(s AS DOUBLE) AS v FROM (VALUES (1, '0'), (2, '-0.0'), (3, 'NaN')) AS u (id, s))
SELECT l.id AS a, r.id AS b FROM t AS l FULL JOIN t AS r ON l.v = r.v;
