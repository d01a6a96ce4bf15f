//! How the sink commits, and what it does with records that do not fit.

use anyhow::Result;
use millrace_connector_api::change_events::UNAVAILABLE;
use millrace_formats::typed::Chunk;
use millrace_types::{CheckpointId, SnapshotKind};
use serde_json::{Value, json};

use super::drivers::{Reading, Writing, error, on, server, until};

fn numbers(range: std::ops::Range<u32>) -> impl Iterator<Item = String> {
    range.map(|number| format!("{{\"n\": {number}}}"))
}

#[tokio::test]
async fn rows_appear_once_when_their_checkpoint_is_committed_by_whichever_attempts() -> Result<()> {
    let (server, mut psql) = server(&[], "CREATE TABLE t (n int); CREATE DATABASE other")?;
    let options = on(&server, json!({ "table": "t" }));
    let count = "SELECT count(*), count(DISTINCT n), max(n) FROM t";
    let mut first = Writing::open(&options, &[]).await?;
    // More than one part, and more than the buffers of the sockets.
    first.write(numbers(0..40_000)).await?;
    let checkpoint = first.prepare().await?;
    first.write(numbers(40_000..40_010)).await?;
    let savepoint = first.sink.prepare(CheckpointId(3), SnapshotKind::Savepoint { stop: false }).await?;
    first.write(numbers(40_010..40_020)).await?;
    let incomplete = first.prepare().await?;
    assert_eq!(psql.run(count)?, "0|0|");

    let restore = || Writing::open(&options, &checkpoint);
    let (_, mut second, ()) =
        tokio::try_join!(restore(), restore(), async { Ok(first.sink.commit(&checkpoint).await?) })?;
    assert_eq!(psql.run(count)?, "40000|40000|39999");

    // The first commit of an attempt deletes what earlier ones have left, except for savepoints.
    second.commit(numbers(50_000..50_001)).await?;
    assert_eq!(psql.run("SELECT count(*) FROM millrace_sink_parts")?, "1");
    assert!(error(Writing::open(&options, &incomplete).await).contains("deleted before its commit"));
    // A job that writes to another table leaves the savepoint's rows alone, since a later attempt has committed.
    psql.run("CREATE TABLE trial (n int)")?;
    Writing::open(&on(&server, json!({ "table": "trial" })), &savepoint).await?;
    assert_eq!(psql.run(count)?, "40001|40001|50000");
    Writing::open(&options, &savepoint).await?;
    assert_eq!(psql.run(count)?, "40011|40011|50000");

    server.psql("other")?.run("CREATE TABLE t (n int)")?;
    let elsewhere = json!({ "url": server.url("other"), "table": "t" });
    assert!(error(Writing::open(&elsewhere, &checkpoint).await).contains("does not know whether it was committed"));

    let idle = second.prepare().await?;
    psql.run("UPDATE millrace_sink_writers SET committed = 0")?;
    assert!(error(Writing::open(&options, &idle).await).contains("a failover has undone it"));
    let forgetful = on(&server, json!({ "format": "debezium-json", "evolve": true, "guarantee": "at-least-once" }));
    assert!(error(Writing::open(&forgetful, &[]).await).contains("\"evolve\" needs guarantee"));

    // A connection that was closed while it rested is replaced.
    let mut third = Writing::open(&options, &[]).await?;
    psql.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'millrace'")?;
    let then = psql.run("SELECT now()")?;
    until(&mut psql, &format!("SELECT now() - '{then}' > interval '1.1s'"), async || Ok(())).await?;
    third.commit(numbers(60_000..60_001)).await
}

#[tokio::test]
async fn upserts_and_deletes_take_effect_in_their_order() -> Result<()> {
    let create = "CREATE TABLE t (a text, b numeric, v jsonb, w int DEFAULT 7, id int GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (a, b));
                  CREATE TABLE users (id int PRIMARY KEY, mail text NOT NULL UNIQUE, age int)";
    let (server, mut psql) = server(&[], create)?;
    let mut writing = Writing::open(&on(&server, json!({ "table": "t", "key": ["b", "a"] })), &[]).await?;
    let records = [
        r#"{"a": "'); DROP TABLE t; --", "b": 1, "v": 1, "w": 1.0}"#,
        r#"{"a": "'); DROP TABLE t; --", "b": 1.00, "v": {"n": 12345678901234567890123}}"#,
        r#"{"a": "x", "b": 1, "v": 1}"#,
        r#"{"a": "x", "b": 1, "v": 2}"#,
        r#"{"a": "x", "b": 1, "@kind": "-D"}"#,
        r#"{"a": "x", "b": 1, "v": "[3]", "@kind": "+I"}"#,
        r#"{"a": "y", "b": 1}"#,
        r#"{"a": "y", "b": 1, "@kind": "-U"}"#,
    ];
    writing.commit(records).await?;
    let expected = "'); DROP TABLE t; --|{\"n\": 12345678901234567890123}|1\nx|[3]|7";
    assert_eq!(psql.run("SELECT a, v, w FROM t ORDER BY a")?, expected);
    psql.run("ALTER TABLE t ADD added int")?;
    writing.commit([r#"{"a": "x", "b": 1, "added": 5}"#]).await?;
    assert_eq!(psql.run("SELECT v, added FROM t WHERE a = 'x'")?, "[3]|5");

    // Two users swap their addresses. Leaving out a step would break the constraint.
    let steps = [(1, "a"), (2, "b"), (1, "c"), (2, "a"), (1, "b")].map(|(id, mail)| json!({ "id": id, "mail": mail }));
    psql.run("INSERT INTO users VALUES (1, 'a'), (2, 'b')")?;
    let options = on(&server, json!({ "table": "users", "key": "id", "guarantee": "at-least-once" }));
    Writing::open(&options, &[]).await?.write(steps).await?;
    assert_eq!(psql.run("SELECT string_agg(mail, '' ORDER BY id) FROM users")?, "ba");
    let mut writing =
        Writing::open(&on(&server, json!({ "table": "users", "key": "id", "ignore-unknown-fields": true })), &[])
            .await?;
    writing.commit([json!({ "id": 1, "age": 30, "extra": 1 })]).await?;
    assert_eq!(psql.run("SELECT mail, age FROM users WHERE id = 1")?, "b|30");
    assert!(error(writing.commit([json!({ "id": 3, "age": 30 })]).await).contains("23502"));

    // A sink that gets a key, or another one, applies it to the rows that have stopped its earlier version.
    for (old_key, id, age) in [(json!([]), 1, 40), (json!("mail"), 2, 50)] {
        let mut failing = Writing::open(&on(&server, json!({ "table": "users", "key": old_key })), &[]).await?;
        failing.write((0..=age).map(|age| json!({ "id": id, "mail": format!("new{id}"), "age": age }))).await?;
        let staged = failing.prepare().await?;
        assert!(error(failing.sink.commit(&staged).await).contains("23505"));
        Writing::open(&on(&server, json!({ "table": "users", "key": "id" })), &staged).await?;
    }
    assert_eq!(psql.run("SELECT mail, age FROM users ORDER BY id")?, "new1|40\nnew2|50");

    assert!(error(Writing::open(&options, &[]).await?.write([json!({ "id": 3, "age": 30 })]).await).contains("23502"));
    assert!(
        error(Writing::open(&on(&server, json!({ "table": "t", "key": "a" })), &[]).await).contains("no unique index")
    );
    Ok(())
}

#[tokio::test]
async fn a_bad_value_is_refused_before_a_checkpoint_has_it_and_a_broken_constraint_can_be_skipped() -> Result<()> {
    let create =
        "CREATE TABLE t (n int NOT NULL CHECK (n <> 600), short varchar(2), day date, at timestamp, doc jsonb)";
    let (server, mut psql) = server(&[], create)?;
    let mut options = on(&server, json!({ "table": "t" }));
    let bad = [
        ("[1]", "is not a JSON object"),
        (r#"{"n": 1, "N": 1}"#, "has no column \"N\""),
        (r#"{"short": "a"}"#, "\"n\" of public.t is NOT NULL"),
        (r#"{"n": 1.5}"#, "invalid input syntax for type integer"),
        (r#"{"n": 3000000000}"#, "out of range"),
        (r#"{"n": 1, "short": "abc"}"#, "at most 2 characters"),
        (r#"{"n": 1, "short": "\u0000"}"#, "\\u0000"),
        (r#"{"n": 1, "day": 20260131}"#, "ISO 8601"),
        (r#"{"n": 1, "day": "today"}"#, "ISO 8601"),
        (r#"{"n": 1, "at": "2026-01-31T08:00:00+02:00"}"#, "would drop the offset"),
        (r#"{"n": 1, "at": "2026-01-31 08:00:00 PST"}"#, "would drop the offset"),
        (r#"{"n": 1, "day": "01-02-03"}"#, "ISO 8601"),
        (r#"{"n": 1, "@kind": "-D"}"#, "the sink only appends"),
        (r#"{"n": 1, "doc": {"a": "\u0000"}}"#, "22P05"),
    ];
    for (record, expected) in bad {
        let mut writing = Writing::open(&options, &[]).await?;
        let refused = error(async { writing.write([record]).await.and(writing.prepare().await) }.await);
        assert!(refused.contains(expected), "{record}: {refused}");
    }
    let mut writing = Writing::open(&options, &[]).await?;
    writing.write(numbers(0..1_200)).await?;
    let prepared = writing.prepare().await?;
    assert!(error(writing.sink.commit(&prepared).await).contains("with [\"600\"]"));

    options["rejected"] = json!("skip");
    let mut writing = Writing::open(&options, &prepared).await?;
    writing.commit(bad.iter().map(|(record, _)| (*record).to_owned()).chain(numbers(1_200..1_201))).await?;
    assert_eq!(psql.run("SELECT count(*), count(DISTINCT n) FROM t")?, "1200|1200");
    assert_eq!(writing.log.text().matches("skipped: ").count(), 1 + bad.len());
    Ok(())
}

#[tokio::test]
async fn events_change_exactly_the_row_that_they_name_or_fail() -> Result<()> {
    let create = r#"CREATE TYPE pair AS (a int, b int); CREATE TABLE pairs (k pair PRIMARY KEY);
        CREATE TABLE parent (k int PRIMARY KEY); CREATE TABLE child () INHERITS (parent); INSERT INTO child VALUES (1);
        CREATE TABLE ids (k uuid PRIMARY KEY, v int); CREATE TABLE heap (v numeric(10, 2));
        CREATE TABLE ranks (k int PRIMARY KEY, rank int UNIQUE DEFERRABLE); INSERT INTO ranks VALUES (1, 1), (2, 2);
        CREATE TABLE counted (k int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, v text, w int);
        INSERT INTO counted DEFAULT VALUES; CREATE TABLE typed (v text)"#;
    let (server, mut psql) = server(&[], create)?;
    let options = on(&server, json!({ "format": "debezium-json" }));
    let event = |table: &str, op: &str, before: Value, after: Value| json!({ "source": { "schema": "public", "table": table }, "op": op, "before": before, "after": after });
    let insert = |table: &str, row: Value| event(table, "c", Value::Null, row);
    let delete = |table: &str, row: Value| event(table, "d", row, Value::Null);
    let id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
    let events = [
        insert("pairs", json!({ "k": "(1,2)" })),
        delete("pairs", json!({ "k": "(1,2)" })),
        delete("parent", json!({ "k": 1 })),
        event("parent", "t", Value::Null, Value::Null),
        insert("ids", json!({ "k": id, "v": 1 })),
        insert("ids", json!({ "k": id.to_uppercase(), "v": 2 })),
        insert("ids", json!({ "k": id, "v": 3 })),
        insert("heap", json!({ "v": "1.5" })),
        delete("heap", json!({ "v": "1.5" })),
        event("ranks", "u", Value::Null, json!({ "k": 1, "rank": 2 })),
        event("ranks", "u", Value::Null, json!({ "k": 2, "rank": 1 })),
    ];
    Writing::open(&options, &[]).await?.commit(events).await?;
    let left = "SELECT (SELECT count(*) FROM pairs), (TABLE child), (SELECT v FROM ids), (SELECT count(*) FROM heap), rank FROM ranks WHERE k = 1";
    assert_eq!(psql.run(left)?, "0|1|3|0|2");

    let unchanged = "__debezium_unavailable_value";
    for (event, expected) in [
        (insert("Ids", json!({ "k": id, "v": 4 })), "there is no table"),
        (insert("typed", json!({ "v": unchanged })), "has the placeholder"),
        (delete("heap", json!({ "v": "7" })), "no row has these values"),
        (event("counted", "u", Value::Null, json!({ "k": 1, "n": 2, "v": "a" })), "AS IDENTITY"),
        (event("counted", "u", json!({ "k": 1 }), json!({ "k": 2, "v": unchanged, "w": 1 })), "another identity"),
        (event("counted", "u", json!({ "k": 1 }), json!({ "k": 2, "v": unchanged })), "changes the identity"),
    ] {
        let refused = error(Writing::open(&options, &[]).await?.commit([event]).await);
        assert!(refused.contains(expected), "{refused}");
    }
    let mut writing = Writing::open(&options, &[]).await?;
    writing.write([insert("typed", json!({ "v": "aGk=" }))]).await?;
    psql.run("ALTER TABLE typed ALTER v TYPE bytea USING v::bytea")?;
    assert!(error(writing.prepare().await).contains("has just changed"));
    Ok(())
}

#[tokio::test]
async fn skipping_loses_only_the_change_that_is_at_fault() -> Result<()> {
    let create = "CREATE COLLATION folding (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
                  CREATE TABLE heap (name text COLLATE folding, n int CHECK (n < 10)); INSERT INTO heap VALUES ('Bob', 1), ('bob', 1);
                  CREATE TABLE counted (id smallserial, n int); SELECT setval('counted_id_seq', 32767)";
    let (server, mut psql) = server(&[], create)?;
    let options = on(&server, json!({ "table": "heap", "format": "debezium-json", "rejected": "skip" }));
    let events = [
        json!({ "op": "d", "before": { "name": "bob", "n": 1 } }),
        json!({ "op": "u", "before": { "name": "Bob", "n": 1 }, "after": { "name": "Bob", "n": 99 } }),
    ];
    Writing::open(&options, &[]).await?.commit(events).await?;
    assert_eq!(psql.run("TABLE heap")?, "Bob|1");
    let mut writing = Writing::open(&on(&server, json!({ "table": "counted", "rejected": "skip" })), &[]).await?;
    assert!(error(writing.commit(numbers(0..1)).await).contains("2200H"));
    Ok(())
}

#[tokio::test]
async fn a_missing_row_is_no_repetition_in_a_first_attempt_and_bad_records_share_a_part() -> Result<()> {
    let (server, mut psql) = server(&[], "CREATE TABLE t (n int)")?;
    let options = on(&server, json!({ "table": "t", "format": "debezium-json", "guarantee": "at-least-once" }));
    let deleted = Writing::open(&options, &[]).await?.write([json!({ "op": "d", "before": { "n": 1 } })]).await;
    assert!(error(deleted).contains("no row has these values"));

    let mut writing = Writing::open(&on(&server, json!({ "table": "t", "rejected": "skip" })), &[]).await?;
    writing.write(numbers(0..50).flat_map(|good| [good, r#"{"other": 1}"#.to_owned()])).await?;
    writing.prepare().await?;
    assert_eq!(psql.run("SELECT count(*) FROM millrace_sink_parts")?, "1");
    Ok(())
}

#[tokio::test]
async fn chunks_of_a_snapshot_make_an_equal_table() -> Result<()> {
    let create = "CREATE TABLE t AS SELECT n, nullif(n % 7, 0) * 0.25 AS d, repeat('é', n % 5) AS s, sha256(n::text::bytea) AS b,
                      to_timestamp(n * 1000.000001) AS at FROM generate_series(-5000, 5000) n;
                  CREATE TABLE copy (LIKE t)";
    let (server, mut psql) = server(&[], create)?;
    let row = "n INT, d DECIMAL(5, 2), s STRING, b BYTES, `at` TIMESTAMP_LTZ(6)";
    let options = json!({ "tables": ["t"], "snapshot": "initial-only", "chunks": true, "row-type": row });
    let mut reading = Reading::start(on(&server, options))?;
    let mut writing = Writing::open(&on(&server, json!({ "table": "copy", "row-type": row })), &[]).await?;
    while !reading.is_finished {
        let batch = reading.next_batch().await?;
        assert!(batch.rows().all(|record| Chunk::rows_of(record.payload).is_some()));
        writing.sink.write(&batch).await?;
    }
    writing.commit([""; 0]).await?;
    assert_eq!(psql.run("SELECT count(*) FROM (TABLE t INTERSECT TABLE copy) both_have")?, "10001");
    assert_eq!(psql.run("SELECT count(*) FROM copy")?, "10001");
    Ok(())
}

#[tokio::test]
async fn a_key_is_refused_if_the_server_would_round_it() -> Result<()> {
    let (server, mut psql) = server(&[], "CREATE DOMAIN cents AS numeric(9, 2); CREATE DOMAIN price AS cents")?;
    for (of, exact, rounded) in [
        ("numeric(5, 1)", "1.20", "1.25"),
        ("numeric(5, -2)", "100", "101"),
        ("price", "1.010", "1.001"),
        ("money", "1.01", "1.001"),
        ("real", "0.1", "16777217"),
        ("float8", "9007199254740992", "9007199254740993"),
        ("date", r#""2026-01-31T00:00:00""#, r#""2026-01-31T08:00:00""#),
        ("timestamp(0)", r#""2026-01-31T08:00:00.000""#, r#""2026-01-31T08:00:00.5""#),
        ("timestamptz", r#""2026-01-31T08:00:00.000001Z""#, r#""2026-01-31T08:00:00.0000001Z""#),
        ("timetz(1)", r#""10:00:00.1+01""#, r#""10:00:00.11+01""#),
        ("interval(0)", r#""PT1S""#, r#""PT1.5S""#),
    ] {
        psql.run(&format!("DROP TABLE IF EXISTS t; CREATE TABLE t (k {of} PRIMARY KEY)"))?;
        let mut writing = Writing::open(&on(&server, json!({ "table": "t", "key": ["k"] })), &[]).await?;
        writing.commit([format!(r#"{{"k": {exact}}}"#)]).await?;
        assert!(error(writing.write([format!(r#"{{"k": {rounded}}}"#)]).await).contains("would round"), "{of}");
    }
    Ok(())
}

#[tokio::test]
async fn a_delete_that_misses_its_row_fails() -> Result<()> {
    let create = "CREATE TABLE routed (k int PRIMARY KEY); CREATE TABLE child () INHERITS (routed);
        CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO child SELECT new.*; RETURN NULL; END';
        CREATE TRIGGER route BEFORE INSERT ON routed FOR EACH ROW WHEN (new.k > 1) EXECUTE FUNCTION route();
        CREATE TABLE guarded (k int PRIMARY KEY); ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;
        CREATE POLICY open ON guarded USING (true); CREATE POLICY kept ON guarded AS RESTRICTIVE FOR DELETE USING (k = 1);
        CREATE USER writer; GRANT ALL ON routed, child, guarded TO writer";
    let (server, mut psql) = server(&[], create)?;
    let url = server.url("postgres").replace("://test@", "://writer@");
    let event = |op: &str, k: u32| json!({ "op": op, "before": { "k": k }, "after": { "k": k } });
    for table in ["routed", "guarded"] {
        let options = json!({ "url": url, "table": table, "format": "debezium-json", "guarantee": "at-least-once" });
        let mut writing = Writing::open(&options, &[]).await?;
        writing.write([event("t", 0), event("c", 1), event("c", 2), event("d", 1), event("d", 3)]).await?;
        assert_eq!(psql.run(&format!("TABLE {table}"))?, "2");
        for op in ["d", "t"] {
            assert!(error(writing.write([event(op, 2)]).await).contains("a row was not deleted"));
        }
    }
    Ok(())
}

#[tokio::test]
async fn events_that_could_leave_wrong_rows_are_reported() -> Result<()> {
    let (server, mut psql) = server(&[], "CREATE TABLE t (id int, mail text PRIMARY KEY, tags text)")?;
    let mut writing = Writing::open(&on(&server, json!({ "format": "debezium-json", "key": "mail" })), &[]).await?;
    let update = |db: &str, tags: &Value| json!({ "op": "u", "source": { "db": db, "table": "t" }, "after": { "id": 1, "mail": "a", "tags": tags } });
    let map = json!({ UNAVAILABLE: UNAVAILABLE });
    let unsent = [map.to_string().into(), map, UNAVAILABLE.bytes().map(f64::from).collect()];
    writing.commit([update("us", &"kept".into())]).await?;
    writing.commit(unsent.iter().map(|tags| update("eu", tags))).await?;
    assert_eq!(psql.run("TABLE t")?, "1|a|kept");
    assert_eq!(["no old row", "several databases"].map(|text| writing.log.text().matches(text).count()), [1, 1]);
    let description = json!({ "op": "s", "source": { "table": "t" }, "key": ["id"], "columns": [] });
    assert!(error(writing.write([description, update("us", &Value::Null)]).await).contains("is not its key"));
    Ok(())
}
