//! Statements that change a table without sending its rows, and similar ones that are harmless.

use anyhow::Result;
use millrace_test_servers::Psql;

/// `@` is the name of a case's table. Only a wide one has a table for large values.
pub const PLAIN: &str =
    "CREATE TABLE @ (k int PRIMARY KEY, v int); INSERT INTO @ SELECT k, k FROM generate_series(1, 30) k";
pub const WIDE: &str =
    "CREATE TABLE @ (k int PRIMARY KEY, v int, t text); INSERT INTO @ SELECT k, k FROM generate_series(1, 30) k";
const LABELLED: &str = "CREATE TYPE @_label AS ENUM ('a'); CREATE TABLE @ (k int PRIMARY KEY, v int, t @_label);
    INSERT INTO @ SELECT k, k, 'a' FROM generate_series(1, 30) k";
const COMPOSED: &str = "CREATE TYPE @_label AS ENUM ('a'); CREATE TYPE @_pair AS (n int, label @_label);
    CREATE TABLE @ (k int PRIMARY KEY, v int, t @_pair); INSERT INTO @ SELECT k, k, '(1,a)' FROM generate_series(1, 30) k";
const GENERATED: &str = "CREATE TABLE @ (k int PRIMARY KEY, v int, t text GENERATED ALWAYS AS ('a') STORED);
    INSERT INTO @ SELECT k, k FROM generate_series(1, 30) k";
pub const PARTED: &str = "CREATE TABLE @ (k int PRIMARY KEY, v int) PARTITION BY RANGE (k);
    CREATE TABLE @_a PARTITION OF @ FOR VALUES FROM (0) TO (20); CREATE TABLE @_b PARTITION OF @ FOR VALUES FROM (20) TO (100);
    CREATE TABLE @_empty PARTITION OF @ FOR VALUES FROM (100) TO (200); INSERT INTO @ SELECT k, k FROM generate_series(1, 30) k";

const BULK_LOAD: &str = "ALTER TABLE @ SET UNLOGGED; INSERT INTO @ VALUES (50, 1); ALTER TABLE @ SET LOGGED";
const NEW: &str = "CREATE TABLE @_new (LIKE @ INCLUDING ALL)";
const ATTACH: &str = "ALTER TABLE @ ATTACH PARTITION @_new FOR VALUES FROM (200) TO (300)";
const DETACH: &str = "ALTER TABLE @ DETACH PARTITION @_new";
const FILL: &str = "INSERT INTO @_new VALUES (201, 1)";
const UPDATE: &str = "UPDATE @ SET v = 2";
const CREATE_PARTITION: &str =
    "CREATE TABLE @_new PARTITION OF @ FOR VALUES FROM (200) TO (300); INSERT INTO @ VALUES (200, 1)";

pub const CONSTANT_DEFAULT: &[&str] = &["ALTER TABLE @ ADD t text DEFAULT 'a'; ALTER TABLE @ ALTER t DROP DEFAULT"];
pub const TEMPORARY_PARENT: &[&str] = &[
    "CREATE TABLE @_parent (LIKE @ INCLUDING ALL) PARTITION BY RANGE (k)",
    "BEGIN; ALTER TABLE @_parent ATTACH PARTITION @ DEFAULT",
    UPDATE,
    "ALTER TABLE @_parent DETACH PARTITION @; COMMIT",
];

/// A table, what its owner does, and whether that leaves a gap.
pub type Case = (&'static str, &'static [&'static str], bool);

pub const CASES: &[Case] = &[
    (PLAIN, &["BEGIN", BULK_LOAD, "COMMIT", "INSERT INTO @ VALUES (51, 1)"], true),
    (WIDE, &["BEGIN", BULK_LOAD, "COMMIT", "VACUUM FULL @"], true),
    (PLAIN, &["BEGIN; TRUNCATE @", BULK_LOAD, "INSERT INTO @ VALUES (51, 1); COMMIT"], true),
    (PLAIN, &["BEGIN; ALTER TABLE @ SET UNLOGGED; DELETE FROM @; ALTER TABLE @ SET LOGGED; COMMIT"], true),
    (
        PLAIN,
        &[
            "TRUNCATE @; INSERT INTO @ VALUES (1, 1); BEGIN; ALTER TABLE @ SET UNLOGGED; UPDATE @ SET v = 2; ALTER TABLE @ SET LOGGED; COMMIT",
        ],
        true,
    ),
    (
        PLAIN,
        &[
            "TRUNCATE @; INSERT INTO @ VALUES (1, 1); BEGIN; ALTER TABLE @ SET UNLOGGED; DELETE FROM @; ALTER TABLE @ SET LOGGED; COMMIT",
        ],
        true,
    ),
    (PLAIN, &["BEGIN; TRUNCATE @; INSERT INTO @ VALUES (1, 7); COMMIT"], false),
    (PLAIN, &["BEGIN; TRUNCATE @; INSERT INTO @ VALUES (1, 7); COMMIT; BEGIN; DELETE FROM @; ROLLBACK"], false),
    (WIDE, &["ALTER TABLE @ ALTER v TYPE int USING v * 2"], true),
    (PARTED, &["ALTER TABLE @ ALTER v TYPE int USING v * 2"], true),
    (PARTED, &["TRUNCATE @_a"], true),
    (PARTED, &["TRUNCATE @_a; ANALYZE @_a"], true),
    (PARTED, &["TRUNCATE @_a; INSERT INTO @ VALUES (1, 7)"], true),
    (PARTED, &["TRUNCATE @; INSERT INTO @ VALUES (1, 7), (21, 7); TRUNCATE @_a"], true),
    (PARTED, &["INSERT INTO @ VALUES (100, 1); TRUNCATE @_empty"], true),
    (PARTED, &["DROP TABLE @_a"], true),
    (PARTED, &["ALTER TABLE @ DETACH PARTITION @_b"], true),
    (PARTED, &[CREATE_PARTITION, "DROP TABLE @_new"], true),
    (PARTED, &[CREATE_PARTITION, "TRUNCATE @_new"], true),
    (PARTED, &[CREATE_PARTITION, DETACH, "DELETE FROM @_new", ATTACH], true),
    (PARTED, &[NEW, FILL, ATTACH, UPDATE, DETACH], true),
    (PARTED, &[NEW, FILL, ATTACH, UPDATE, "DROP TABLE @_new"], true),
    (PARTED, &[NEW, FILL, ATTACH, UPDATE, "TRUNCATE @_new"], true),
    (PARTED, &[NEW, FILL, ATTACH, UPDATE, DETACH, "DELETE FROM @_new", ATTACH], true),
    (PARTED, &[NEW, FILL, ATTACH, "INSERT INTO @ VALUES (200, 1); DELETE FROM @ WHERE k = 201", DETACH], true),
    (PARTED, &[NEW, ATTACH, FILL, UPDATE, "DELETE FROM @_new"], false),
    (PARTED, &[NEW, ATTACH, UPDATE, DETACH], false),
    (
        PARTED,
        &["ALTER TABLE @ DETACH PARTITION @_empty; ALTER TABLE @_empty RENAME TO @_new", FILL, ATTACH, UPDATE, DETACH],
        true,
    ),
    (PLAIN, TEMPORARY_PARENT, true),
    (
        PARTED,
        &["BEGIN", NEW, "INSERT INTO @_new VALUES (201, 1)", ATTACH, "COMMIT; INSERT INTO @ VALUES (200, 1)"],
        true,
    ),
    (PARTED, &["BEGIN; ALTER TABLE @_a SET UNLOGGED; UPDATE @_a SET v = 0; ALTER TABLE @_a SET LOGGED; COMMIT"], true),
    (
        PARTED,
        &[
            "ALTER TABLE @ DETACH PARTITION @_a; UPDATE @_a SET v = 0; ALTER TABLE @ ATTACH PARTITION @_a FOR VALUES FROM (0) TO (20)",
        ],
        true,
    ),
    (PARTED, &["TRUNCATE @_a", "VACUUM FULL @_a"], true),
    (
        PARTED,
        &[
            "BEGIN",
            NEW,
            "SAVEPOINT s; INSERT INTO @_new VALUES (201, 1); RELEASE s",
            ATTACH,
            "COMMIT; INSERT INTO @ VALUES (200, 1)",
        ],
        true,
    ),
    (PARTED, &[NEW, "INSERT INTO @_new SELECT k + 200, v FROM @_a; BEGIN; DROP TABLE @_a", ATTACH, "COMMIT"], true),
    (
        PLAIN,
        &[
            "TRUNCATE @; INSERT INTO @ VALUES (1, 1); ALTER TABLE @ ALTER v TYPE int USING 5; ALTER TABLE @ ALTER v SET NOT NULL",
        ],
        true,
    ),
    (PLAIN, &["ALTER TABLE @ DROP v, ADD v int"], true),
    (PARTED, &["ALTER TABLE @ DROP v, ADD v int DEFAULT 3"], true),
    (PLAIN, CONSTANT_DEFAULT, true),
    (LABELLED, &["ALTER TYPE @_label RENAME VALUE 'a' TO 'b'"], true),
    (PLAIN, &["ALTER TABLE @ ADD t text DEFAULT 'a'; ALTER TABLE @ ALTER t DROP DEFAULT; VACUUM FULL @"], true),
    (LABELLED, &["ALTER TYPE @_label RENAME VALUE 'a' TO 'b'; ALTER TYPE @_label RENAME VALUE 'b' TO 'a'"], true),
    (
        PLAIN,
        &[
            "BEGIN; ALTER TABLE @ REPLICA IDENTITY FULL, DROP CONSTRAINT @_pkey; INSERT INTO @ VALUES (1, -1)",
            "DELETE FROM @ WHERE v = -1; ALTER TABLE @ ADD PRIMARY KEY (k); COMMIT",
        ],
        true,
    ),
    (PLAIN, &["REINDEX TABLE @"], false),
    (PLAIN, &["ALTER TABLE @ ALTER k TYPE int"], false),
    (COMPOSED, &["ALTER TYPE @_label RENAME VALUE 'a' TO 'b'"], true),
    (COMPOSED, &["ALTER TYPE @_pair DROP ATTRIBUTE n"], true),
    (COMPOSED, &["ALTER TYPE @_pair RENAME ATTRIBUTE n TO m"], false),
    (LABELLED, &["ALTER TYPE @_label ADD VALUE 'b' BEFORE 'a'"], true),
    (PLAIN, &["CREATE TYPE @_one AS (n int); ALTER TABLE @ ADD t @_one"], true),
    (GENERATED, &["ALTER TABLE @ ALTER t DROP EXPRESSION"], true),
    (PARTED, &[CREATE_PARTITION, "ALTER TABLE @ DETACH PARTITION @_new; UPDATE @_new SET v = 2", ATTACH], true),
    (PLAIN, &["ALTER TABLE @ ADD t varchar(3)", "ALTER TABLE @ ALTER t TYPE text"], false),
    (PARTED, &["DELETE FROM @ WHERE k < 20", "DROP TABLE @_a"], false),
    (PARTED, &["DELETE FROM @ WHERE k < 20", "VACUUM (FULL, ANALYZE) @"], false),
    (PARTED, &["TRUNCATE @", "DROP TABLE @_a"], false),
    (PLAIN, &["VACUUM FULL @", "CLUSTER @ USING @_pkey"], false),
    (PLAIN, &["DELETE FROM @", "VACUUM FULL @"], false),
    (WIDE, &["UPDATE @ SET v = 0", "VACUUM FULL @"], false),
    (PLAIN, &["TRUNCATE @; INSERT INTO @ VALUES (1, 7), (2, 7); DELETE FROM @ WHERE k = 2"], false),
    (PARTED, &["VACUUM FULL @"], false),
    (PARTED, &["TRUNCATE @; INSERT INTO @ VALUES (1, 7)"], false),
    (PARTED, &["TRUNCATE @_empty", "DROP TABLE @_empty"], false),
    (PARTED, &["BEGIN", CREATE_PARTITION, "COMMIT"], false),
    (PARTED, &[NEW, ATTACH, "INSERT INTO @ VALUES (200, 1)"], false),
];

pub fn act(from: &mut Psql, table: &str, statements: &[&str]) -> Result<()> {
    statements.iter().try_for_each(|sql| from.run(&sql.replace('@', table)).map(drop))
}
