-- Aggregates.
SELECT count(*), count(item), count(DISTINCT item), sum(quantity), avg(quantity), avg(price), min(item), max(placed) FROM orders
--> columns [["count",20,-1],["count",20,-1],["count",20,-1],["sum",20,-1],["avg",1700,-1],["avg",1700,-1],["min",25,-1],["max",1184,-1]]
--> ["5","4","3","14","3.5000000000000000","3.3100000000000000","100% \"juice\"","2026-10-25 02:30:00.25+02"]

SELECT count(*), sum(id), array_agg(id) FROM orders WHERE false
--> columns [["count",20,-1],["sum",20,-1],["array_agg",1007,-1]]
--> ["0",null,null]

SELECT sum(big), sum(single), avg(wide), bool_and(flag), bool_or(flag) FROM samples
--> columns [["sum",1700,-1],["sum",700,-1],["avg",701,-1],["bool_and",16,-1],["bool_or",16,-1]]
--> ["1234566","1.25","5e+99","f","t"]

SELECT stddev(price), var_pop(id), variance(id::float8), sum(id) FILTER (WHERE item = 'tea'), string_agg(item, '/' ORDER BY id DESC) FROM orders
--> columns [["stddev",1700,-1],["var_pop",1700,-1],["variance",701,-1],["sum",20,-1],["string_agg",25,-1]]
--> ["2.7214089488106463","2.0000000000000000","2.5","4","100% \"juice\"/tea/Crème brûlée/tea"]

SELECT percentile_cont(0.4) WITHIN GROUP (ORDER BY id), percentile_disc(0.4) WITHIN GROUP (ORDER BY id), mode() WITHIN GROUP (ORDER BY item) FROM orders
--> columns [["percentile_cont",701,-1],["percentile_disc",23,-1],["mode",25,-1]]
--> ["2.6","2","tea"]

SELECT id % 2 AS parity, sum(price) FROM orders GROUP BY parity HAVING count(*) > 2
--> columns [["parity",23,-1],["sum",1700,-1]]
--> ["1","5.00"]

SELECT item, count(*) FROM orders GROUP BY id
--> columns [["item",25,-1],["count",20,-1]]
--> ["100% \"juice\"","1"]
--> ["Crème brûlée","1"]
--> ["tea","1"]
--> ["tea","1"]
--> [null,"1"]

SELECT item FROM orders GROUP BY customer
--> error 42803

SELECT id FROM orders WHERE count(*) > 1
--> error 42803

-- Window functions.
SELECT id, rank() OVER w, dense_rank() OVER w, sum(id) OVER w FROM orders WINDOW w AS (ORDER BY price)
--> columns [["id",23,-1],["rank",20,-1],["dense_rank",20,-1],["sum",20,-1]]
--> ["1","2","2","8"]
--> ["2","4","3","10"]
--> ["3","2","2","8"]
--> ["4","1","1","4"]
--> ["5","5","4","15"]

SELECT id, lag(id) OVER w, lead(id, 2, 0) OVER w, ntile(3) OVER w, row_number() OVER (PARTITION BY item ORDER BY id) FROM orders WINDOW w AS (ORDER BY id)
--> columns [["id",23,-1],["lag",23,-1],["lead",23,-1],["ntile",23,-1],["row_number",20,-1]]
--> ["1",null,"3","1","1"]
--> ["2","1","4","1","1"]
--> ["3","2","5","2","2"]
--> ["4","3","0","2","1"]
--> ["5","4","0","3","1"]

SELECT id, sum(id) OVER w, first_value(id) OVER w, last_value(id) OVER w FROM orders WINDOW w AS (ORDER BY id ROWS BETWEEN 2 PRECEDING AND 1 PRECEDING)
--> columns [["id",23,-1],["sum",20,-1],["first_value",23,-1],["last_value",23,-1]]
--> ["1",null,null,null]
--> ["2","1","1","1"]
--> ["3","3","1","2"]
--> ["4","5","2","3"]
--> ["5","7","3","4"]

SELECT customer, sum(count(*)) OVER (ORDER BY customer) FROM orders GROUP BY customer
--> columns [["customer",23,-1],["sum",1700,-1]]
--> ["1","2"]
--> ["2","3"]
--> ["9","4"]
--> [null,"5"]

SELECT rank() FROM orders
--> error 42809
