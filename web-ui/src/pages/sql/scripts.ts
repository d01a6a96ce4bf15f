/** The scripts that the editor begins with. */

export const IN_CATALOG = "USE CATALOG millrace;";

/** Lets an edited script run again: a declaration that differs from the stored one holds for that run only. */
export const IN_EDITOR = `${IN_CATALOG} SET 'sql-client.redefinition' = 'temporary';`;

export const quotedName = (name: string): string => `\`${name.replaceAll("`", "``")}\``;

export const tableQuery = (table: string): string => `SELECT * FROM ${quotedName(table)} LIMIT 100;`;

export const NEW_TABLE = `CREATE TABLE IF NOT EXISTS orders (item STRING, amount BIGINT)
WITH ('connector' = 'stream', 'stream' = 'orders', 'format' = 'json');

CREATE OR ALTER MATERIALIZED TABLE sales FRESHNESS = INTERVAL '1' SECOND
AS SELECT item, SUM(amount) AS total FROM orders GROUP BY item;`;

/** Declares a table with a row for each record of a stream. */
export function streamTable(table: string, stream: string): string {
  return `CREATE TEMPORARY TABLE ${table} (line STRING)\nWITH ('connector' = 'stream', 'stream' = '${stream.replaceAll("'", "''")}', 'format' = 'raw');\n`;
}

export function streamQuery(stream: string): string {
  return `-- For JSON records, list their fields as columns and set 'format' = 'json'.\n${streamTable("records", stream)}\nSELECT * FROM records;`;
}

export const SAMPLE = `CREATE TEMPORARY TABLE rolls (face INT) WITH (
  'connector' = 'datagen', 'rows-per-second' = '20',
  'fields.face.min' = '1', 'fields.face.max' = '6'
);

SELECT face, COUNT(*) AS times FROM rolls GROUP BY face;`;
