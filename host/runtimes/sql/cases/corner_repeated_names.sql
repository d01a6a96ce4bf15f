SELECT id, id0, n0 FROM (
  SELECT * FROM (VALUES (1, 10), (2, 20)) AS a (id, n) JOIN (VALUES (2, 30), (3, 40)) AS b (id, n) ON a.id + 1 = b.id
);
