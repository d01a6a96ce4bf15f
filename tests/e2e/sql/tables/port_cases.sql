-- Each line gives the same on the PostgreSQL port as in PostgreSQL: its rows, or the class of its error.
SELECT * FROM many
SELECT id FROM many ORDER BY d DESC, id LIMIT 5 OFFSET 3 -- ordered
SELECT count(*) FROM many a JOIN many b ON a.id = b.v WHERE NOT EXISTS (SELECT 1 FROM many c WHERE c.v = b.id)
SELECT id FROM many WHERE id IN (7, 2999, 7, 5000000000, NULL) OR id = 8.0
SELECT id FROM public.items WHERE (s, id) IN (('tea', 3), ('', 4)) OR (s = 'köln' AND id = ANY ('{1,2,3,4,5,6,7,8,9}'))
SELECT count(*), sum(v), array_agg(v) FROM orders WHERE false
SELECT avg(x), 2.7::int, 2.5::float8::int, -7 / 2, -2147483648, 2 ^ 3 ^ 2, -2 ^ 2, 1<-1 FROM (VALUES (1), (2)) t (x)
SELECT 'NaN'::float8 > 'Infinity', -0.0::float8, 1e15::float8, 1e-5::real, 1234567::real, 1.1::real = 1.1, 1.1::real IN (1.1, 2)
SELECT E'a\n\'', $x$ ; $x$, 'it''s' AS "A""b", /* /* */ */ 'abcd'::varchar(2), ARRAY['a b', NULL, ''], '{1, 2}'::int[], true
SELECT '{"a": [1, {"b": "c"}]}'::json -> 'a' -> -1 ->> 'b', 'A0EEBC999C0B4EF8BB6D6BB9BD380A11'::uuid, time '08:00:01.5'
SELECT o.*, count(*) FROM orders o JOIN items i ON i.k = o.k GROUP BY o.id
SELECT k + 1 AS v, sum(sum(n)) OVER (ORDER BY k) FROM orders GROUP BY k, v
SELECT id, t, i, unnest(tags) FROM notes, unnest(tags) WITH ORDINALITY u (t, i)
WITH RECURSIVE t (n) AS (SELECT 1 UNION SELECT n % 5 + 1 FROM t) SELECT * FROM t
SELECT NULL AS x UNION SELECT 1 UNION SELECT 2.5 ORDER BY x DESC FETCH FIRST 2 ROWS ONLY -- ordered
SELECT 2147483647 + v FROM orders
SELECT 1 / k FROM orders
SELECT s FROM orders GROUP BY k
SELECT (SELECT id FROM orders)
SELECT id FROM orders, items
SELECT round(f, 1) FROM orders
SELECT id FROM orders WHERE s = 1
-- What Grafana's macros and its query builder send.
SELECT floor(extract(epoch from ts)/300)*300 AS "time", s AS metric, avg(d) FROM orders WHERE ts BETWEEN '2026-01-01T00:00:00.5Z' AND '2026-12-31T23:59:59Z' GROUP BY 1, 2 ORDER BY 1, 2 -- ordered
SELECT floor((n)/60)*60 AS "time", extract(epoch from max(tz)) FROM orders WHERE n >= 1494410783 AND s IN ('tea','Tea') GROUP BY 1
SELECT day, count(id) FROM generate_series('2026-03-27'::timestamptz, '2026-03-31', '1d') day LEFT JOIN orders ON date_trunc('day', tz) = day GROUP BY 1
SELECT current_setting('server_version_num')::int/10000 as version
SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'
SELECT quote_ident(table_name) AS "table" FROM information_schema.tables WHERE quote_ident(table_schema) IN (SELECT CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END FROM generate_series(array_lower(string_to_array(current_setting('search_path'),','),1), array_upper(string_to_array(current_setting('search_path'),','),1)) as i, string_to_array(current_setting('search_path'),',') s)
SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns WHERE CASE WHEN array_length(parse_ident('public.orders'),1) = 2 THEN quote_ident(table_schema) = (parse_ident('public.orders'))[1] AND quote_ident(table_name) = (parse_ident('public.orders'))[2] END
SELECT tags || tags, tags || ARRAY[s], tags || NULL, ARRAY[k] || ARRAY[n], tags || '{a}' FROM orders ORDER BY id
SELECT x::real, (x / 256.0)::real, x * 1e15::float8, 2::float8 ^ (x - 33555400), (2::float8 ^ (x % 250 - 130))::real FROM generate_series(33554400, 33556400) x
SELECT 9e9::real, 1e23::float8, '-0'::float8, 5e-324::float8, 1.7976931348623157e308::float8, 3.4028235e38::real, -0.00012::real
(SELECT -id AS id FROM notes LIMIT 3) ORDER BY id + 0 OFFSET 1 -- ordered
(SELECT 1 LIMIT ALL) LIMIT 1
SELECT (SELECT 0.1::real IN (a, b)), 0.1::real IN (a, b) FROM (VALUES (0.1, 0.2)) t(a, b)
SELECT * FROM (VALUES (1.0::numeric(5, 1))) a(x) JOIN (VALUES (1.00)) b(x) USING (x)
SELECT stddev(id) OVER () FROM many
SELECT sum(id) OVER (ROWS 1 FOLLOWING) FROM notes
SELECT '{"\ud800": 1, "a": 2}'::json ->> 'a'
SELECT has_table_privilege('nope', 'select')
WITH a AS (SELECT 1), a AS (SELECT 2) TABLE a
WITH RECURSIVE a(x) AS (SELECT 1 UNION SELECT max(x) FROM a) TABLE a
SELECT 1 = 1 = true
SELECT 1 IS UNKNOWN
SELECT nope.notes.id FROM notes
SELECT concat_ws(1, 2, 3)
SELECT power('-inf'::float8, 0.5)
SELECT '2020-01-01-05'::timestamptz
SELECT interval '1h-30m'
SELECT (VALUES (0.1::real IN (0.1, k))), 0.1::real IN (0.1, count(*)), 0.1::real IN (0.1, sum(id)) FROM notes GROUP BY k
SELECT 1 FROM notes WINDOW w AS (ORDER BY count(*))
SELECT o.id, o.s, o.tags, count(*) FROM notes n LEFT JOIN orders o ON o.id = n.k GROUP BY o.id
WITH RECURSIVE t AS (SELECT 'a' x UNION ALL SELECT 'b'::name) TABLE t
SELECT (SELECT max(orders.id + public.orders.id) FROM notes orders) FROM orders
SELECT public.o.id FROM orders o
SELECT pg_catalog.orders.id FROM orders
SELECT public.notes.* FROM notes
SELECT reverse(x) AS x FROM (VALUES ('az'), ('ba')) t (x) ORDER BY x COLLATE "default" -- ordered
SELECT right('abc', -2147483648), pg_table_is_visible(1), pg_table_is_visible('orders'::regclass)
