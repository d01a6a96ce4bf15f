-- QUALIFY is bound twice, because only the second attempt sees the alias x.
SELECT a FROM (VALUES (1), (2), (3)) AS o (a) WHERE EXISTS (
  SELECT b + 1 AS x FROM (VALUES (1), (2)) AS i (b) WHERE b = a
  QUALIFY EXISTS (SELECT 1 FROM (VALUES (3)) AS j (c) WHERE c = x)
);
