//! The errors of events that are well-formed, but lack a part of their change. Neither `ignore-parse-errors` nor
//! `execution.failed-records` skips them: every later result would be wrong.

pub const NO_OLD_ROW: &str = "the change event has no old row in \"before\"; set REPLICA IDENTITY FULL on the \
    source table, or declare a primary key and add 'changelog-mode' = 'upsert' to the WITH options";
pub const TRUNCATED: &str = "the table was truncated in the source database or copied again by a mirror, and the \
    query cannot retract its earlier rows; restart from a new snapshot (for a materialized table, run ALTER \
    MATERIALIZED TABLE … REFRESH). To keep those rows instead, add 'debezium.skipped.operations' = 't' to the WITH \
    options. Rows that are copied again then count twice, unless the table has a primary key and 'changelog-mode' = \
    'upsert'";
pub const UNSENT_VALUE: &str = "the database has not sent this large value, because it is a TOAST value that the \
    update did not change; run ALTER TABLE … REPLICA IDENTITY FULL in PostgreSQL, and restart from a new snapshot \
    (for a materialized table, run ALTER MATERIALIZED TABLE … REFRESH)";
