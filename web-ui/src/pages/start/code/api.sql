-- Asks an API for the city of each order's customer.
CREATE TEMPORARY TABLE orders (customer STRING, arrived AS PROCTIME())
WITH ('connector' = 'stream', 'stream' = 'starter-in', 'format' = 'json');

-- Each order fills in {customer}.
CREATE TEMPORARY TABLE customers (customer STRING, city STRING)
WITH ('connector' = 'http', 'url' = 'https://api.example.com/customers/{customer}');

CREATE TEMPORARY TABLE enriched (customer STRING, city STRING)
WITH ('connector' = 'stream', 'stream' = 'starter-out', 'format' = 'json');

INSERT INTO enriched
SELECT o.customer, c.city
FROM orders AS o
LEFT JOIN customers FOR SYSTEM_TIME AS OF o.arrived AS c ON o.customer = c.customer;
