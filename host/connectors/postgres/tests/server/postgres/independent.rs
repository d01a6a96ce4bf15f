//! The source with `table-states`. `MILLRACE_SEED=N` repeats the plan of the random test.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use millrace_connector_api::AccessPolicy;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::drivers::{Reading, error, first_seed, on, server, source, until};
use super::replica::{Replica, options, topic_options};

const TABLES: &str = "SET lock_timeout = '60s';
    CREATE TABLE a (k int PRIMARY KEY, v int); INSERT INTO a VALUES (1, 1);
    CREATE TABLE b (k int PRIMARY KEY, v int); INSERT INTO b VALUES (1, 1)";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_snapshot_waits_only_for_writers_of_its_table_and_holds_up_no_other() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    let mut replica = Replica::start(options(&server))?;
    replica.until_equal(&mut psql, "b").await?;
    replica.restore()?;

    psql.run("CREATE TABLE written (k int PRIMARY KEY); CREATE TABLE locked (k int PRIMARY KEY)")?;
    let mut batch_job = server.psql("postgres")?;
    batch_job.run("BEGIN; INSERT INTO written VALUES (1); LOCK locked; INSERT INTO locked VALUES (1)")?;
    psql.run("ALTER TABLE b ADD w bool DEFAULT random() < 2")?;
    replica.until_equal(&mut psql, "b").await?;
    psql.run("INSERT INTO a VALUES (2, 2); INSERT INTO written VALUES (2)")?;
    replica.until_equal(&mut psql, "a").await?;

    batch_job.run("COMMIT")?;
    replica.until_equal(&mut psql, "written").await?;
    replica.until_equal(&mut psql, "locked").await?;

    // Older servers omit this change if the table was published during the batch job.
    psql.run("INSERT INTO written VALUES (3)")?;
    replica.until_equal(&mut psql, "written").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_table_that_was_a_partition_during_a_stop_is_copied_again_and_so_is_its_parent() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    psql.run(
        "CREATE TABLE parent (k int PRIMARY KEY, v int) PARTITION BY RANGE (k);
         CREATE TABLE rest PARTITION OF parent DEFAULT; INSERT INTO parent VALUES (11, 1)",
    )?;
    let mut replica = Replica::start(options(&server))?;
    replica.until_equal(&mut psql, "b").await?;
    replica.until_equal(&mut psql, "parent").await?;
    replica.restore()?;

    psql.run(
        "BEGIN; ALTER TABLE parent ATTACH PARTITION b FOR VALUES FROM (0) TO (10); INSERT INTO parent VALUES (2, 2);
         ALTER TABLE parent DETACH PARTITION b; COMMIT",
    )?;
    replica.until_equal(&mut psql, "b").await?;
    replica.until_equal(&mut psql, "parent").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_snapshot_gives_way_under_backpressure_and_resumes() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    psql.run("INSERT INTO b SELECT generate_series(2, 2000)")?;
    let mut replica = Replica::start(options(&server))?;
    replica.reading.bytes = 5_000;
    replica.until_logged(&mut psql, "the snapshot of public.b begins").await?;
    psql.run("ALTER TABLE b ADD w int; UPDATE b SET w = 1 WHERE k % 100 = 1")?;
    replica.until_equal(&mut psql, "b").await?;

    let once = json!({ "tables": ["b"], "snapshot": "initial-only", "table-states": true });
    let mut reading = Reading::start(on(&server, once))?;
    reading.bytes = 5_000;
    let first = reading.texts(1).await?;
    psql.run("BEGIN; LOCK b; COMMIT")?;
    assert_eq!(first.len() + reading.texts(usize::MAX).await?.len(), 2000);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_older_offset_and_a_constant_default_need_no_snapshot_but_another_exclusion_does() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    let mut replica = Replica::start(on(&server, json!({ "include": ["*"], "describe": true, "slot": "mirror" })))?;
    replica.until_equal(&mut psql, "b").await?;
    replica.reading.options = options(&server);
    replica.restore()?;
    replica.until(&mut psql, |replica, _| Ok(replica.reading.reader.is_ready(b""))).await?;

    psql.run(
        "BEGIN; INSERT INTO b VALUES (2, 2); ALTER TABLE b ADD s text NOT NULL DEFAULT 'it''s', ADD l int[] DEFAULT '{1,2}', ADD n int;
         ALTER TABLE b ALTER s DROP DEFAULT, ALTER n SET DEFAULT 9; INSERT INTO b VALUES (3, 3, 'x', NULL); COMMIT",
    )?;
    replica.until_equal(&mut psql, "b").await?;
    assert_eq!(replica.tables["b"].snapshots, 0);

    replica.reading.options["exclude-columns"] = json!(["b.s", "public.*.l", "b.n"]);
    replica.restore()?;
    replica.until(&mut psql, |it, _| Ok(it.tables["b"].visible[&3][0] == json!({ "k": 3, "v": 3 }))).await?;
    psql.run("UPDATE b SET v = 4, s = 'secret'")?;
    replica.until(&mut psql, |it, _| Ok(it.tables["b"].visible[&3][0] == json!({ "k": 3, "v": 4 }))).await?;

    replica.reading.options = options(&server);
    replica.restore()?;
    replica.until_equal(&mut psql, "b").await?;
    assert_eq!([replica.tables["a"].snapshots, replica.tables["b"].snapshots], [0, 2]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_paused_table_retains_no_wal_and_a_resync_recovers_it_even_without_the_slot() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    let mut replica = Replica::start(options(&server))?;
    replica.until_equal(&mut psql, "b").await?;

    // The update works only because the table has left the publication.
    psql.run("ALTER TABLE a DROP CONSTRAINT a_pkey")?;
    replica.until_logged(&mut psql, "public.a is paused").await?;
    psql.run("UPDATE a SET v = 2; ALTER TABLE a ADD PRIMARY KEY (k)")?;
    psql.run("ALTER TABLE b ADD t text; UPDATE b SET t = repeat(chr(1), 3000000)")?;
    replica.until_logged(&mut psql, "public.b is paused").await?;
    let end = psql.run("UPDATE b SET t = 'short'; SELECT pg_current_wal_lsn()")?;
    psql.run("UPDATE a SET v = 3")?;
    replica.until_equal(&mut psql, "a").await?;
    let is_released = format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots");
    until(&mut psql, &is_released, async || Ok(())).await?;

    replica.reading.options["resync"] = json!(["b"]);
    replica.reading.options["resync-id"] = json!("first");
    replica.restore()?;
    replica.until_equal(&mut psql, "b").await?;

    replica.restore()?;
    until(&mut psql, "SELECT NOT active FROM pg_replication_slots", async || Ok(())).await?;
    psql.run("SELECT pg_drop_replication_slot('mirror'); UPDATE a SET v = 4; UPDATE b SET v = 4")?;
    assert!(error(replica.step(&mut psql).await).contains("is gone"));
    for table in ["b", "a"] {
        replica.reading.options["resync"] = json!([table]);
        replica.reading.options["resync-id"] = json!(table);
        replica.restore()?;
        replica.until_equal(&mut psql, table).await?;
        assert!(replica.reading.log.text().contains("public.a is paused: its changes were lost"));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_excluded_column_stays_excluded_under_any_name() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, secret int DEFAULT 666, v int); INSERT INTO t VALUES (0)";
    let (server, mut psql) = server(&[], create)?;
    let mut options = options(&server);
    options["exclude-columns"] = json!(["t.secret"]);
    let mut replica = Replica::start(options)?;

    let swap = "ALTER TABLE t RENAME secret TO x; ALTER TABLE t RENAME v TO secret; ALTER TABLE t RENAME x TO v";
    let migrations = [
        "SELECT",
        &format!("BEGIN; {swap}; INSERT INTO t VALUES (1); {swap}; COMMIT"),
        "ALTER TABLE t RENAME secret TO hash; INSERT INTO t VALUES (2)",
        "ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (3)",
        "INSERT INTO u VALUES (4)",
        "CREATE TABLE w (LIKE u INCLUDING ALL); DROP TABLE u; ALTER TABLE w RENAME TO u; INSERT INTO u VALUES (5)",
    ];
    for (key, migration) in (0..).zip(migrations) {
        if key == 5 {
            replica.reading.options["resync"] = json!(["*"]);
            replica.reading.options["resync-id"] = json!("first");
            source(&replica.reading.options)?.probe(&AccessPolicy::unrestricted()).await?;
            replica.restore()?;
        }
        psql.run(migration)?;

        let name = if key < 3 { "t" } else { "u" };
        let row = |replica: &Replica| replica.tables.get(name)?.visible.get(&key).cloned();
        replica.until(&mut psql, |replica, _| Ok(row(replica).is_some())).await?;
        assert_eq!(row(&replica), Some(vec![json!({ "k": key })]));
    }

    replica.reading.options["exclude-columns"] = json!(["u.hsah"]);
    replica.restore()?;
    assert!(error(replica.step(&mut psql).await).contains("no column"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_excluded_column_stays_excluded_in_a_detached_partition() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY, secret int) PARTITION BY LIST (k);
        CREATE TABLE part (secret int, k int PRIMARY KEY); ALTER TABLE t ATTACH PARTITION part DEFAULT;
        INSERT INTO t VALUES (1, 666)";
    let (server, mut psql) = server(&[], create)?;
    let mut options = options(&server);
    options["exclude-columns"] = json!(["t.secret"]);
    let mut replica = Replica::start(options)?;

    for (migration, name) in [("SELECT", "t"), ("ALTER TABLE t DETACH PARTITION part", "part")] {
        psql.run(migration)?;
        let row = |replica: &Replica| replica.tables.get(name)?.visible.get(&1).cloned();
        replica.until(&mut psql, |replica, _| Ok(row(replica).is_some())).await?;
        assert_eq!(row(&replica), Some(vec![json!({ "k": 1 })]));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_dropped_publication_pauses_all_tables_until_a_resync() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    let mut replica = Replica::start(options(&server))?;
    replica.until_equal(&mut psql, "b").await?;

    let restore =
        "BEGIN; DROP PUBLICATION mirror; UPDATE b SET v = v + 1; CREATE PUBLICATION mirror FOR TABLE a, b; COMMIT";
    let cases = [(restore, true), ("DROP PUBLICATION mirror; UPDATE b SET v = 9", true), (restore, false)];
    for (number, (statements, is_running)) in cases.into_iter().enumerate() {
        let pauses = |replica: &Replica| replica.reading.log.text().matches("publication was dropped").count();
        let earlier_pauses = pauses(&replica);
        let end = psql.run(&format!("{statements}; SELECT pg_current_wal_lsn()"))?;
        if is_running {
            replica.until(&mut psql, |replica, _| Ok(pauses(replica) > earlier_pauses)).await?;
            let is_released = format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots");
            let other = &mut server.psql("postgres")?;
            until(&mut psql, &is_released, async || replica.step(other).await.map(|()| replica.checkpoint())).await?;
        }

        replica.reading.options["resync"] = json!(["*"]);
        replica.reading.options["resync-id"] = json!(number.to_string());
        replica.restore()?;
        replica.until_equal(&mut psql, "b").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_restore_without_the_publication_option_removes_no_table_from_that_publication() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    psql.run("CREATE PUBLICATION millrace_shared FOR TABLE a, b")?;
    let mut only_b = options(&server);
    only_b["include"] = json!(["b"]);

    let mut with_publication = only_b.clone();
    with_publication["publication"] = json!("millrace_shared");
    let mut replica = Replica::start(with_publication)?;
    replica.until_equal(&mut psql, "b").await?;

    replica.reading.options = only_b;
    replica.restore()?;
    psql.run("UPDATE b SET v = 2")?;
    replica.until_equal(&mut psql, "b").await?;

    let published = psql.run("SELECT string_agg(tablename, ',' ORDER BY tablename) FROM pg_publication_tables")?;
    ensure!(published == "a,b", "{published}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_migration_that_refills_its_table_is_not_shown_halfway() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    psql.run("INSERT INTO b SELECT generate_series(2, 500)")?;
    let mut options = options(&server);
    options["transaction-size"] = json!(10_000);
    let mut replica = Replica::start(options)?;
    replica.reading.bytes = 2_000;
    replica.until_equal(&mut psql, "b").await?;

    // The second transaction is too large to be held back.
    for (name, rows) in [("a", 1), ("b", 500)] {
        let migration = "BEGIN; DELETE FROM @; ALTER TABLE @ DROP v; INSERT INTO @ VALUES (0); COMMIT";
        psql.run(&migration.replace('@', name))?;
        let is_replaced = |replica: &Replica, _: &mut _| {
            let visible = &replica.tables[name].visible;
            ensure!(visible.contains_key(&0) || visible.len() == rows);
            Ok(visible.contains_key(&0))
        };
        replica.until(&mut psql, is_replaced).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_compacted_topic_gets_the_deletes_before_and_during_a_new_snapshot() -> Result<()> {
    let create =
        "CREATE TABLE t (dropped int, k int PRIMARY KEY, v int); INSERT INTO t SELECT 0, generate_series(1, 500)";
    let (server, mut psql) = server(&[], create)?;
    let mut replica = Replica::start(topic_options(&server))?;
    replica.reading.bytes = 2_000;
    replica.until_equal(&mut psql, "t").await?;

    replica.restore()?;
    psql.run("DELETE FROM t WHERE k IN (2, 3); UPDATE t SET k = 600 WHERE k = 4; INSERT INTO t VALUES (0, 3)")?;
    psql.run("ALTER TABLE t DROP dropped")?;
    replica.until_equal(&mut psql, "t").await?;

    for (number, interruption) in ["resume", "alter", "resync"].into_iter().enumerate() {
        replica.resync("*", number)?;
        psql.run(&format!("UPDATE t SET v = {number}; DELETE FROM t WHERE k = 300 + {number}"))?;
        replica.until(&mut psql, |it, _| Ok(it.tables["t"].visible[&30][0]["v"] == number)).await?;

        // The lower keys are already copied. The stream skips these changes, and goes past them.
        psql.run(&format!(
            "DELETE FROM t WHERE k IN (10 + {number}, 20, 480 + {number}, 490); INSERT INTO t VALUES (20), (490)"
        ))?;
        replica.until(&mut psql, |it, _| Ok(it.tables["t"].visible[&400][0]["v"] == number)).await?;
        replica.restore()?;
        match interruption {
            "alter" => drop(psql.run("ALTER TABLE t ADD w int DEFAULT 1")?),
            "resync" => replica.resync("t", 9)?,
            _ => {}
        }
        replica.until_equal(&mut psql, "t").await.context(interruption)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_table_without_columns_stops_no_other() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    psql.run("CREATE TABLE e (); ALTER TABLE e REPLICA IDENTITY FULL; INSERT INTO e DEFAULT VALUES")?;

    let mut plain = Reading::start(on(&server, json!({ "include": ["e"] })))?;
    assert_eq!(plain.events(1).await?, json!([["r", null, {}]]));
    psql.run("DELETE FROM e; INSERT INTO e DEFAULT VALUES")?;
    assert_eq!(plain.events(2).await?, json!([["d", {}, null], ["c", null, {}]]));
    drop(plain);

    let described = on(&server, json!({ "include": ["*"], "describe": true, "gaps": "copy" }));
    for mut options in [options(&server), described] {
        options["typed"] = json!(true);
        source(&options)?.probe(&AccessPolicy::unrestricted()).await?;
        let mut replica = Replica::start(options.clone())?;
        replica.until_equal(&mut psql, "b").await?;
        psql.run("ALTER TABLE e ADD k serial")?;
        replica.until_equal(&mut psql, "e").await?;

        psql.run("ALTER TABLE e DROP k; INSERT INTO e DEFAULT VALUES; UPDATE b SET v = v + 1")?;
        replica.until_equal(&mut psql, "b").await?;
        replica.restore()?;
        psql.run("ALTER TABLE e ADD k serial")?;
        replica.until_equal(&mut psql, "e").await?;
        drop(replica);

        // This is how a mirror is verified.
        psql.run("ALTER TABLE e DROP k")?;
        options["snapshot"] = json!("initial-only");
        let mut once = Reading::start(options)?;
        assert_eq!(once.texts(usize::MAX).await?.len(), 4);
        assert!(once.log.text().contains("public.e is left out for now: it has no columns"));
    }
    Ok(())
}

/// None of these changes the number of rows. `@` is a table, and `#` a number that is new in each step.
const MIGRATIONS: [&str; 7] = [
    "ALTER TABLE @ ADD c# int",
    "ALTER TABLE @ ADD c# int DEFAULT #",
    "ALTER TABLE @ ADD c# int DEFAULT random() * 9",
    "ALTER TABLE @ ADD c# int DEFAULT 1; UPDATE @ SET c# = 2 WHERE k % 50 = 0; ALTER TABLE @ RENAME c# TO d#",
    "ALTER TABLE @ ALTER v TYPE int USING v + 1",
    "VACUUM FULL @",
    "BEGIN; CREATE TEMP TABLE kept ON COMMIT DROP AS TABLE @; TRUNCATE @; INSERT INTO @ TABLE kept; COMMIT",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    Tables,
    CompactedTopics,
}

async fn migrate_through_failures(seed: u64, target: Target) -> Result<()> {
    const ROWS: usize = 200;
    let rng = &mut StdRng::seed_from_u64(seed);
    let create = "SET lock_timeout = '60s'; CREATE TABLE keyed (k int PRIMARY KEY, v int, large text);
        ALTER TABLE keyed ALTER large SET STORAGE EXTERNAL; CREATE TABLE heap (k int, v int);
        ALTER TABLE heap REPLICA IDENTITY FULL; CREATE TABLE parted (k int PRIMARY KEY, v int) PARTITION BY RANGE (k);
        CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (0); CREATE TABLE high PARTITION OF parted DEFAULT";
    let (server, mut psql) = server(&["wal_writer_delay=10ms"], create)?;
    let is_topic = target == Target::CompactedTopics;
    let names: &[&str] = if is_topic { &["keyed", "parted"] } else { &["keyed", "heap", "parted"] };
    for name in names {
        psql.run(&format!("INSERT INTO {name} SELECT generate_series(1, {ROWS}), 0"))?;
    }

    let mut replica = Replica::start(if is_topic { topic_options(&server) } else { options(&server) })?;
    if is_topic && rng.random_bool(0.3) {
        // This case has no large values, because a repeated key change would not find them.
        replica.reading.context.has_at_least_once_sink = true;
        replica.reading.restore(&[])?;
    } else {
        psql.run("UPDATE keyed SET large = repeat(k::text, 2000) WHERE k % 20 = 0")?;
    }

    replica.reading.bytes = rng.random_range(2_000..20_000);
    for step in 0..120 {
        let name = names.choose(rng).unwrap();
        let key = rng.random_range(1..=ROWS);
        let assignment = if rng.random_bool(0.3) { "k = -k" } else { "v = v + 1" };
        psql.run(&format!("UPDATE {name} SET {assignment} WHERE abs(k) % 67 = {key} % 67"))?;
        if is_topic {
            psql.run(&format!("DELETE FROM {name} WHERE abs(k) = {key}"))?;
            if rng.random_bool(0.5) {
                psql.run(&format!("INSERT INTO {name} VALUES ({key}, {step})"))?;
            }
        }
        if rng.random_bool(0.08) {
            let migration = MIGRATIONS.choose(rng).unwrap();
            psql.run(&migration.replace('@', name).replace('#', &step.to_string()))?;
            // Changes can arrive before a poll finds this gap, and without a key they would match no row.
            if *name == "heap" && migration.contains("USING") {
                replica.until_equal(&mut psql, name).await?;
            }
        }

        for _ in 0..rng.random_range(1..3) {
            replica.step(&mut psql).await?;
        }
        match rng.random_range(0..25) {
            0 => replica.restore()?,
            _ if replica.reading.reader.is_within_transaction() => {}
            1..8 => replica.checkpoint(),
            8 if is_topic => replica.resync(if rng.random_bool(0.5) { name } else { "*" }, step)?,
            _ if is_topic => {}
            _ => ensure!(replica.tables.values().all(|table| [0, ROWS].contains(&table.visible.len()))),
        }
    }

    for name in names {
        replica.until_equal(&mut psql, name).await?;
    }
    Ok(())
}

async fn migrate_with_each_seed(target: Target) -> Result<()> {
    for seed in (first_seed()..).take(if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 20 } else { 1 }) {
        migrate_through_failures(seed, target).await.with_context(|| format!("MILLRACE_SEED={seed}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn no_table_is_partly_filled_and_all_end_equal_through_migrations_and_failures() -> Result<()> {
    migrate_with_each_seed(Target::Tables).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn compacted_topics_end_equal_through_migrations_resyncs_and_failures() -> Result<()> {
    migrate_with_each_seed(Target::CompactedTopics).await
}

/// Relays a connection, and counts how often the server says that it is ready for the next request.
async fn relay(client: TcpStream, address: String, count: Arc<AtomicUsize>) -> Result<()> {
    client.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.into_split();
    let (from_server, mut to_server) = TcpStream::connect(address).await?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_server).await });

    let mut from_server = BufReader::new(from_server);
    loop {
        let mut message = vec![0; 5];
        from_server.read_exact(&mut message).await?;
        message.resize(1 + u32::from_be_bytes(message[1..].try_into()?) as usize, 0);
        from_server.read_exact(&mut message[5..]).await?;
        count.fetch_add((message[0] == b'Z').into(), Ordering::Relaxed);
        to_client.write_all(&message).await?;
    }
}

/// Returns the round trips of the check before the start, and of following an added column.
async fn round_trips(tables: usize) -> Result<[usize; 2]> {
    let (server, mut psql) = server(&[], TABLES)?;
    for n in 1..=tables {
        psql.run(&format!(
            "CREATE TYPE e{n} AS ENUM (); CREATE TABLE t{n} (k int PRIMARY KEY, e e{n}[], s varchar({n}))"
        ))?;
    }

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut options = options(&server);
    options["url"] = json!(format!("postgres://test@{}/postgres?sslmode=disable", listener.local_addr()?));
    let address = format!("127.0.0.1:{}", psql.run("SHOW port")?);
    let count = Arc::new(AtomicUsize::new(0));
    let shared = Arc::clone(&count);
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(client, address.clone(), Arc::clone(&shared)));
        }
    });

    source(&options)?.probe(&AccessPolicy::unrestricted()).await?;
    let check = count.load(Ordering::Relaxed);

    let mut replica = Replica::start(options)?;
    replica.until(&mut psql, |replica, _| Ok(replica.reading.reader.is_ready(b""))).await?;
    count.store(0, Ordering::Relaxed);
    psql.run("ALTER TABLE a ADD w int DEFAULT 1; INSERT INTO a VALUES (2)")?;
    replica.until_equal(&mut psql, "a").await?;
    Ok([check, count.load(Ordering::Relaxed)])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn round_trips_do_not_grow_with_the_number_of_tables() -> Result<()> {
    let few = round_trips(1).await?;
    let many = round_trips(150).await?;
    assert_eq!(few[0], many[0]);
    // The periodic polls add a varying number, but far less than one for each table.
    assert!(many[1] < few[1] + 100, "{few:?} and {many:?}");
    Ok(())
}
