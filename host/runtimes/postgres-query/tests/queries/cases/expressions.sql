-- Three-valued logic, comparisons and casts.
SELECT NULL AND false, NULL AND true, NULL OR true, NOT NULL, NULL::bool IS UNKNOWN, NULL IS NOT TRUE, 1 IS DISTINCT FROM NULL
--> columns [["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1]]
--> ["f",null,"t",null,"t","t","t"]

SELECT 1 IN (1, NULL), 2 IN (1, NULL), 2 NOT IN (1, 3), 2 BETWEEN 1 AND 3, NULL::int = ANY ('{}'), 3 > ALL (ARRAY[1, 2])
--> columns [["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1]]
--> ["t",null,"t","t","f","t"]

SELECT (1, 2) < (1, 3), (1, NULL) = (2, 1), (1, 2) <> (1, 2), (1, 'a') IN ((1, 'b'), (1, 'a'))
--> columns [["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1]]
--> ["t","f","f","t"]

SELECT 1.1::real = 1.1, 1.1::real IN (1.1, 2), 'NaN'::float8 > 'Infinity', 1.0 = 1.00
--> columns [["?column?",16,-1],["?column?",16,-1],["?column?",16,-1],["?column?",16,-1]]
--> ["f","t","t","t"]

SELECT CASE item WHEN 'tea' THEN price ELSE 0 END, coalesce(quantity, 0.5), nullif(quantity, 1), greatest(id, quantity) FROM orders
--> columns [["case",1700,-1],["coalesce",1700,-1],["nullif",21,-1],["greatest",23,-1]]
--> ["0","-2","-2","4"]
--> ["0","0.5",null,"5"]
--> ["0","1",null,"2"]
--> ["2.50","12","12","12"]
--> ["2.50","3","3","3"]

SELECT 2.5::int, 2.5::float8::int, 1.005::numeric(4, 2), 'abcd'::varchar(2), true::text, 'ye'::bool, 0.1::float8::numeric
--> columns [["int4",23,-1],["int4",23,-1],["numeric",1700,262150],["varchar",1043,6],["text",25,-1],["bool",16,-1],["numeric",1700,-1]]
--> ["3","2","1.01","ab","true","t","0.1"]

SELECT * FROM samples
--> columns [["flag",16,-1],["big",20,-1],["single",700,-1],["wide",701,-1],["day",1082,-1],["clock",1083,-1],["stamp",1114,-1]]
--> ["f","-9223372036854775808","-0.25","1e+100","0001-01-01","00:00:00","2026-01-31 08:00:00"]
--> ["t","9223372036854775807","1.5","0.1","2026-01-31","08:00:01.5","1969-12-31 23:59:59.999999"]
--> [null,"1234567",null,null,null,null,null]

SELECT * FROM orders
--> columns [["id",23,-1],["customer",23,-1],["item",25,-1],["quantity",21,-1],["price",1700,393222],["placed",1184,-1],["tags",1009,-1]]
--> ["1","1","tea","3","2.50","2026-03-29 01:30:00+01","{hot,green}"]
--> ["2","1","Crème brûlée","1","7.25","2026-03-29 03:30:00+02","{}"]
--> ["3","2","tea","12","2.50","2026-10-25 02:30:00.25+02","{\"a b\",NULL}"]
--> ["4","9","100% \"juice\"","-2","0.99","2024-02-29 13:00:00+01","{cold}"]
--> ["5",null,null,null,null,null,null]

SELECT 100::numeric(3, 1)
--> error 22003

SELECT 'x'::int
--> error 22P02

SELECT true::date
--> error 42846

SELECT item = 1 FROM orders
--> error 42883

SELECT CASE WHEN true THEN 1 ELSE false END
--> error 42804

-- The types of parameters are inferred from their context.
SELECT $1, price * $2 FROM orders WHERE id = ANY ($3) AND placed > $4 LIMIT $5
--> columns [["?column?",25,-1],["?column?",1700,-1]]
--> parameters [25,1700,1007,1184,20]

SELECT $2::int
--> error 42P18
