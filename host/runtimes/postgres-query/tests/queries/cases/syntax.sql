-- Tokens, precedence and the names of output columns.
SELECT 1 + 2 * 3, (1 + 2) * 3, 2 ^ 3 ^ 2, -2 ^ 2, 1<-1, 1 != 2, NOT 1 = 2 AND true OR false
--> columns [["?column?",23,-1],["?column?",23,-1],["?column?",701,-1],["?column?",701,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1]]
--> ["7","9","64","4","f","t","t"]

SELECT -2147483648, 2147483648, 9223372036854775808, - -1, .5, 1., 1.5e-2
--> columns [["?column?",23,-1],["?column?",20,-1],["?column?",1700,-1],["?column?",23,-1],["?column?",1700,-1],["?column?",1700,-1],["?column?",1700,-1]]
--> ["-2147483648","2147483648","9223372036854775808","1","0.5","1","0.015"]

SELECT 'it''s', E'a\tb\'', $tag$ ; $tag$, /* a /* nested */ comment */ 1 AS "Mixed ""case"""
--> columns [["?column?",25,-1],["?column?",25,-1],["?column?",25,-1],["Mixed \"case\"",23,-1]]
--> ["it's","a\tb'"," ; ","1"]

SELECT id::text, 1::int8, abs(id), CASE WHEN true THEN 1 END, tags[1], (SELECT 1 AS inner_name) FROM orders WHERE id = 1
--> columns [["id",25,-1],["int8",20,-1],["abs",23,-1],["case",23,-1],["tags",25,-1],["inner_name",23,-1]]
--> ["1","1","1","1","hot","1"]

SELECT 1 OPERATOR(pg_catalog.+) 2, CAST('1' AS double precision), timestamp with time zone '2026-01-01', 2 * interval '2' hour
--> columns [["?column?",23,-1],["float8",701,-1],["timestamptz",1184,-1],["?column?",1186,-1]]
--> ["3","1","2026-01-01 00:00:00+01","04:00:00"]

SELECT 1 = 1 = true
--> error 42601

SELECT 12abc
--> error 42601

SELECT 'unterminated
--> error 42601

SELECT id FROM orders WHERE
--> error 42601
