//! What the source makes of each kind of change. It runs on a thread of its own, since `psql` blocks that of the test.

use anyhow::Result;
use millrace_connector_api::AccessPolicy;
use serde_json::json;

use super::drivers::{Reading, Writing, error, on, server, source, until};

const ONE_ROW: &str = "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn large_values_that_are_not_sent_are_never_taken_for_null() -> Result<()> {
    let create =
        "CREATE TABLE t (k int PRIMARY KEY, v int, large text NOT NULL); CREATE TABLE copy (LIKE t INCLUDING ALL);
                  ALTER TABLE t ALTER large SET STORAGE EXTERNAL; INSERT INTO t VALUES (1, 1, repeat('x', 300000))";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    let mut events = reading.texts(1).await?;
    let offset = reading.offset.clone();
    psql.run("UPDATE t SET v = 2; UPDATE t SET k = 2; ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET v = NULL")?;
    let (missing, large) = ("__debezium_unavailable_value", "x".repeat(300_000));
    assert!(
        reading.events(3).await?
            == json!([
                ["u", null, { "k": 1, "v": 2, "large": missing }],
                ["u", { "k": 1 }, { "k": 2, "v": 2, "large": missing }],
                ["u", { "k": 2, "v": 2, "large": large }, { "k": 2, "v": null, "large": large }],
            ])
    );
    reading.restore(&offset)?;
    events.extend(reading.texts(3).await?);
    let mut writing = Writing::open(&on(&server, json!({ "table": "copy", "format": "debezium-json" })), &[]).await?;
    writing.commit(&events[..3]).await?;
    assert_eq!(psql.run("SELECT k, v, length(large) FROM copy")?, "2|2|300000");
    assert!(error(writing.commit(&events[1..2]).await).contains("the row is missing"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn changes_from_before_a_column_was_added_have_its_default() -> Result<()> {
    let (server, mut psql) = server(&[], ONE_ROW)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "row-type": "k INT" })))?;
    reading.events(1).await?;
    psql.run("INSERT INTO t VALUES (2); ALTER TABLE t ADD note text, ADD n int DEFAULT 7")?;
    reading.options["row-type"] = json!("k INT, note STRING, n INT");
    reading.restore(&reading.offset.clone())?;
    assert_eq!(reading.events(1).await?, json!([["c", null, { "k": 2, "v": null, "note": null, "n": 7 }]]));
    psql.run("INSERT INTO t VALUES (3); ALTER TABLE t ADD r float DEFAULT random()")?;
    reading.options["row-type"] = json!("k INT, r DOUBLE");
    reading.restore(&reading.offset.clone())?;
    assert!(error(reading.events(1).await).contains("lacks the column \"r\""));
    psql.run("ALTER TABLE t ADD d int DEFAULT 1; ALTER TABLE t ALTER d DROP DEFAULT; VACUUM FULL t")?;
    reading.options["row-type"] = json!("k INT, d INT");
    reading.restore(&reading.offset.clone())?;
    assert!(error(reading.events(1).await).contains("lacks the column \"d\""));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn keys_truncation_and_new_columns_give_debeziums_events() -> Result<()> {
    let (server, mut psql) = server(&[], ONE_ROW)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["public.t"], "schema-changes": "fail" })))?;
    assert_eq!(reading.events(1).await?, json!([["r", null, { "k": 1, "v": "a" }]]));
    psql.run("UPDATE t SET k = 2; DELETE FROM t; TRUNCATE t")?;
    assert_eq!(
        reading.events(4).await?,
        json!([["d", { "k": 1 }, null], ["c", null, { "k": 2, "v": "a" }], ["d", { "k": 2 }, null], ["t", null, null]])
    );
    psql.run("ALTER TABLE t ADD n int DEFAULT 7; INSERT INTO t VALUES (3)")?;
    assert!(error(reading.events(1).await).contains("the columns of public.t have changed, and are now k, v, n."));
    reading.options["schema-changes"] = json!("follow");
    reading.restore(&reading.offset.clone())?;
    assert_eq!(reading.events(1).await?, json!([["c", null, { "k": 3, "v": null, "n": 7 }]]));
    assert!(reading.log.text().contains("the columns of public.t have changed"));

    // A table that is added to the options gets a snapshot of its own.
    psql.run("CREATE TABLE u (k int PRIMARY KEY); INSERT INTO u VALUES (1)")?;
    reading.options["tables"] = json!(["u", "t"]);
    reading.restore(&reading.offset.clone())?;
    assert_eq!(reading.events(1).await?, json!([["r", null, { "k": 1 }]]));
    psql.run("INSERT INTO u VALUES (2)")?;
    assert_eq!(reading.events(1).await?, json!([["c", null, { "k": 2 }]]));

    psql.run("DROP TABLE u; CREATE TABLE u (k int PRIMARY KEY); INSERT INTO u VALUES (3)")?;
    assert!(error(reading.events(1).await).contains("public.u was dropped or replaced"));
    reading.restore(&reading.offset.clone())?;
    assert!(error(reading.events(1).await).contains("public.u is not in a publication"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_transaction_larger_than_all_buffers_goes_on_from_its_middle_after_backpressure() -> Result<()> {
    let (server, mut psql) = server(&["wal_sender_timeout=4s", "logical_decoding_work_mem=64kB"], ONE_ROW)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "retained-checkpoints": 1 })))?;
    reading.texts(1).await?;
    // The rows of a COPY share their LSNs.
    psql.run("COPY t FROM PROGRAM 'seq --format=\"%.0f,$(printf %01000d 0)\" 2 30001' CSV")?;
    let mut events = reading.texts(1_000).await?;
    let offset = reading.checkpoint();
    let blocked = "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'WalSenderWriteData' \
                   AND now() - backend_start > interval '7s'";
    until(&mut psql, blocked, async || Ok(())).await?;
    reading.texts(15_000).await?;
    reading.restore(&offset)?;
    events.extend(reading.texts(30_000 - events.len()).await?);
    assert_eq!(events.len(), 30_000);
    assert!((2..).zip(&events).all(|(key, event)| event.contains(&format!("{{\"k\":{key},"))));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_publication_of_the_user_selects_the_same_rows_and_columns_for_the_snapshot() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, v text, secret text); CREATE TABLE child () INHERITS (t);
                  INSERT INTO t VALUES (1, 'a', 's'), (2, 'b', 's'); INSERT INTO child VALUES (4, 'c', 's');
                  CREATE PUBLICATION \"It's\" FOR TABLE ONLY t (k, v) WHERE (k % 2 = 0)";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "publication": "It's" })))?;
    assert_eq!(reading.events(1).await?, json!([["r", null, { "k": 2, "v": "b" }]]));
    psql.run("CREATE USER ann; ALTER PUBLICATION \"It's\" OWNER TO ann")?;
    reading.restore(&reading.offset.clone())?;
    psql.run("INSERT INTO t VALUES (5, 'e', 's'), (6, 'f', 's')")?;
    assert_eq!(reading.events(1).await?, json!([["c", null, { "k": 6, "v": "f" }]]));

    psql.run(
        "ALTER PUBLICATION \"It's\" DROP TABLE ONLY t; DELETE FROM ONLY t; ALTER PUBLICATION \"It's\" ADD TABLE ONLY t",
    )?;
    reading.restore(&reading.offset.clone())?;
    assert!(error(reading.events(1).await).contains("changes may be missing"));

    let mut rows = Reading::start(on(&server, json!({ "tables": ["child"], "snapshot": "initial-only" })))?;
    assert_eq!(rows.events(usize::MAX).await?, json!([["r", null, { "k": 4, "v": "c", "secret": "s" }]]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn tables_whose_changes_would_be_wrong_or_harmful_are_refused_before_anything_is_published() -> Result<()> {
    let create = "CREATE TABLE keyless (k int); CREATE UNLOGGED TABLE unlogged (k int PRIMARY KEY);
                  CREATE TABLE mailed (k int PRIMARY KEY, m text NOT NULL UNIQUE);
                  ALTER TABLE mailed REPLICA IDENTITY USING INDEX mailed_m_key;
                  CREATE TABLE deferred (k int PRIMARY KEY DEFERRABLE); ALTER TABLE deferred REPLICA IDENTITY FULL;
                  CREATE TABLE t (k int PRIMARY KEY);
                  CREATE TABLE parted (k int PRIMARY KEY) PARTITION BY LIST (k); CREATE TABLE part PARTITION OF parted DEFAULT;
                  ALTER TABLE parted REPLICA IDENTITY FULL; CREATE USER ann REPLICATION; GRANT SELECT ON t TO ann;
                  ALTER TABLE t ENABLE ROW LEVEL SECURITY";
    let (server, mut psql) = server(&[], create)?;
    let ann = server.url("postgres").replace("test@", "ann@");
    for (options, expected) in [
        (on(&server, json!({ "tables": ["keyless"] })), "public.keyless has no key"),
        (on(&server, json!({ "tables": ["deferred"] })), "has a deferrable primary key"),
        (on(&server, json!({ "tables": ["mailed"] })), "without its primary key"),
        (on(&server, json!({ "tables": ["unlogged"] })), "its changes are not logged"),
        (on(&server, json!({ "tables": ["parted"] })), "the partition public.part has another replica identity"),
        (on(&server, json!({ "tables": ["parted", "part"] })), "part is a partition of parted"),
        (on(&server, json!({ "tables": ["t"], "full-rows": true })), "does not log its old rows"),
        (on(&server, json!({ "tables": ["t"], "publication": "none" })), "not in a publication \"none\""),
        (on(&server, json!({ "tables": ["t; DROP TABLE t"] })), "there is no table"),
        (json!({ "url": ann, "tables": ["t"] }), "row-level security"),
    ] {
        let probed = error(source(&options)?.probe(&AccessPolicy::unrestricted()).await);
        let read = error(Reading::start(options)?.events(1).await);
        assert!(probed.contains(expected) && read.contains(expected), "{probed}\n{read}");
    }
    assert_eq!(psql.run("SELECT (SELECT count(*) FROM pg_publication), count(*) FROM pg_replication_slots")?, "0|0");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn what_the_server_sends_of_generated_columns_new_partitions_and_row_filters_is_not_passed_off_as_more()
-> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, g int GENERATED ALWAYS AS (k * 2) STORED); INSERT INTO t VALUES (1);
                  CREATE TABLE parted (k int PRIMARY KEY, v text) PARTITION BY LIST (k);
                  ALTER TABLE t REPLICA IDENTITY FULL; ALTER TABLE parted REPLICA IDENTITY FULL;
                  CREATE TABLE large (k int PRIMARY KEY, v text); ALTER TABLE large ALTER v SET STORAGE EXTERNAL;
                  INSERT INTO large VALUES (1, repeat('x', 9000)), (20, ''); CREATE PUBLICATION p FOR TABLE large WHERE (k > 10)";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["parted", "t"] })))?;
    let copied = reading.events(1).await?;
    psql.run("DELETE FROM t; CREATE TABLE part PARTITION OF parted DEFAULT; INSERT INTO parted VALUES (1, 'a'); DELETE FROM parted")?;
    let expected = json!([["d", copied[0][2], null], ["c", null, { "k": 1, "v": "a" }], ["d", { "k": 1 }, null]]);
    assert_eq!(reading.events(3).await?, expected);

    let mut reading = Reading::start(on(&server, json!({ "tables": ["large"], "publication": "p" })))?;
    reading.events(1).await?;
    psql.run("UPDATE large SET k = 11 WHERE k = 1")?;
    assert_eq!(reading.events(1).await?, json!([["u", null, { "k": 11, "v": "__debezium_unavailable_value" }]]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn real_values_that_equal_a_placeholder_are_copied() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, v text, b bytea, a text[], n int[]); CREATE TABLE copy (LIKE t INCLUDING ALL);
        CREATE VIEW odd (v, b, a, n) AS SELECT v, v::bytea, ARRAY[v], ARRAY(SELECT ascii(string_to_table(v, NULL)))
            FROM (VALUES ('__debezium_unavailable_value')) it (v)";
    let (server, mut psql) =
        server(&[], &format!("{create}; INSERT INTO t SELECT 1, * FROM odd; INSERT INTO t VALUES (2)"))?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    let mut events = reading.texts(2).await?;
    psql.run("UPDATE t SET (v, b, a, n) = (TABLE odd) WHERE k = 2")?;
    events.extend(reading.texts(1).await?);
    let options = on(&server, json!({ "table": "copy", "format": "debezium-json" }));
    Writing::open(&options, &[]).await?.commit(events).await?;
    assert_eq!(psql.run("TABLE copy ORDER BY k")?, psql.run("TABLE t ORDER BY k")?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_swapped_table_and_a_narrowed_publication_stop_the_job_for_good() -> Result<()> {
    let (server, mut psql) = server(
        &[],
        &format!(
            "{ONE_ROW}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u TABLE t; CREATE PUBLICATION p FOR TABLE u"
        ),
    )?;
    let mut swapped = Reading::start(on(&server, json!({ "tables": ["t"], "slot": "mine" })))?;
    let mut narrowed = Reading::start(on(&server, json!({ "tables": ["u"], "publication": "p" })))?;
    tokio::try_join!(swapped.events(1), narrowed.events(1))?;
    psql.run("ALTER TABLE t RENAME TO old; CREATE TABLE t (LIKE old INCLUDING ALL); INSERT INTO t VALUES (5, 'e'); ALTER PUBLICATION p SET (publish = 'insert'); DELETE FROM u; ALTER PUBLICATION p SET (publish = 'insert, update, delete, truncate')")?;
    for reading in [&mut swapped, &mut narrowed] {
        assert!(reading.events(1).await.is_err_and(|error| error.to_string().contains("the table public.")));
        reading.restore(&reading.offset.clone())?;
        assert!(reading.events(1).await.is_err_and(|error| error.to_string().contains("the table public.")));
    }
    // A new snapshot can use the slot, which is older than the new table's publication.
    swapped.restore(&[])?;
    assert_eq!(swapped.events(1).await?, json!([["r", null, { "k": 5, "v": "e" }]]));
    psql.run("DELETE FROM t")?;
    assert_eq!(swapped.events(1).await?, json!([["d", { "k": 5 }, null]]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_row_that_moves_into_the_copied_range_of_an_interrupted_snapshot_is_not_made_up() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, v text); ALTER TABLE t ALTER v SET STORAGE EXTERNAL;
                  INSERT INTO t VALUES (1, ''), (2, repeat('x', 9000))";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.bytes = 1;
    reading.events(1).await?;
    reading.restore(&reading.offset.clone())?;
    psql.run("UPDATE t SET k = 0 WHERE k = 2")?;
    assert!(error(reading.events(1).await).contains("has moved to a key that was copied already"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_snapshot_does_not_go_on_from_a_label_that_now_means_another_value() -> Result<()> {
    let create =
        "CREATE TYPE e AS ENUM ('a', 'b', 'c'); CREATE TABLE t (k e PRIMARY KEY); INSERT INTO t VALUES ('a'), ('b')";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "snapshot": "initial-only" })))?;
    reading.bytes = 1;
    reading.events(1).await?;
    reading.restore(&reading.offset.clone())?;
    psql.run("ALTER TYPE e RENAME VALUE 'a' TO 'old'; ALTER TYPE e RENAME VALUE 'c' TO 'a'")?;
    assert!(error(reading.events(1).await).contains("while its snapshot was interrupted"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_typed_array_does_not_lose_its_first_index() -> Result<()> {
    let (server, _) = server(&[], "CREATE TABLE t (k int[] PRIMARY KEY); INSERT INTO t VALUES ('[0:0]={7}')")?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "describe": true, "typed": true })))?;
    assert!(reading.texts(2).await?[1].contains("do not begin at 1"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn array_keys_that_differ_only_in_their_bounds_stay_apart() -> Result<()> {
    let create = "CREATE TABLE t (k int[] PRIMARY KEY); INSERT INTO t VALUES ('[0:0]={7}'), ('{7}')";
    let (server, mut psql) = server(&[], create)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    assert_eq!(reading.events(2).await?, json!([["r", null, { "k": "[0:0]={7}" }], ["r", null, { "k": [7] }]]));
    psql.run("DELETE FROM t WHERE k[0] = 7")?;
    assert_eq!(reading.events(1).await?, json!([["d", { "k": "[0:0]={7}" }, null]]));
    Ok(())
}

/// Servers before 15.13, 16.9 and 17.5 lose the third row unless the source waits. The suite `postgres` runs one.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_table_that_is_added_during_a_write_gets_its_later_changes() -> Result<()> {
    let (server, mut psql) = server(&[], &format!("{ONE_ROW}; CREATE TABLE added (k int PRIMARY KEY)"))?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.events(1).await?;

    let mut writer = server.psql("postgres")?;
    writer.run("BEGIN; INSERT INTO added VALUES (1)")?;
    reading.options["tables"] = json!(["t", "added"]);
    reading.restore(&reading.offset.clone())?;

    let commit = async {
        let has_tried = "SELECT EXISTS (SELECT FROM pg_publication_rel WHERE prrelid = 'added'::regclass)
                         OR EXISTS (SELECT FROM pg_locks WHERE relation = 'added'::regclass AND NOT granted)";
        until(&mut psql, has_tried, async || Ok(())).await?;
        writer.run("INSERT INTO added VALUES (2); COMMIT")
    };
    tokio::try_join!(reading.events(2), commit)?;

    psql.run("INSERT INTO added VALUES (3); INSERT INTO t VALUES (9)")?;
    assert_eq!(reading.events(1).await?[0], json!(["c", null, { "k": 3 }]));
    Ok(())
}

#[tokio::test]
async fn a_renamed_column_raises_a_warning_unless_the_job_declares_only_others() -> Result<()> {
    let (server, mut psql) =
        server(&[], "CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1)")?;
    for (column, row_type, warns) in [("a", None, true), ("b", Some("id INT"), false)] {
        let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "row-type": row_type })))?;
        reading.events(1).await?;
        // The first change shows that the snapshot has released its lock.
        psql.run("UPDATE t SET id = id")?;
        reading.events(1).await?;

        psql.run(&format!("ALTER TABLE t RENAME {column} TO new_{column}"))?;
        while !reading.log.text().contains("renamed") {
            psql.run("UPDATE t SET id = id")?;
            reading.events(1).await?;
        }
        assert_eq!(reading.log.text().contains("AlteredTables: public.t"), warns);
    }
    Ok(())
}
