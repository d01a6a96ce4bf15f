//! A database's owner changes tables in ways that send no rows, while a mirror fails at random places. `MILLRACE_SEED=N` repeats
//! the plan.

mod cases;
mod mirror;

use anyhow::{Context, Result};
use millrace_test_servers::{PostgresServer, Psql};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use self::cases::{CASES, Case, PARTED, PLAIN, WIDE, act};
use self::mirror::{COMMON_COLUMNS, Mirror, Setup, are_equal, differences, start};
use super::drivers::{Reading, Writing, error, first_seed, on, server, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_gap_is_copied_again_and_maintenance_is_none() -> Result<()> {
    try_all_cases(Setup::ExactlyOnce, false).await
}

/// The source then looks at the tables before its stream has brought what happened to them.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn so_it_is_if_the_job_was_away() -> Result<()> {
    try_all_cases(Setup::ExactlyOnce, true).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn table_states_find_each_gap_while_the_job_runs() -> Result<()> {
    try_all_cases(Setup::TableStates, false).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn table_states_find_each_gap_after_a_restart() -> Result<()> {
    try_all_cases(Setup::TableStates, true).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn table_states_with_their_own_publication_find_each_gap_while_the_job_runs() -> Result<()> {
    try_all_cases(Setup::OwnPublication, false).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn table_states_with_their_own_publication_find_each_gap_after_a_restart() -> Result<()> {
    try_all_cases(Setup::OwnPublication, true).await
}

/// Without a snapshot the source runs without that right. It may then see more gaps, but no fewer.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_user_without_select_misses_no_gap() -> Result<()> {
    let server = PostgresServer::start(&["autovacuum=off"])?;
    let harmless: [Case; 2] =
        [(PLAIN, &["TRUNCATE @"], false), (WIDE, &["TRUNCATE @; INSERT INTO @ VALUES (1, 7)"], false)];
    let cases: Vec<_> = CASES.iter().filter(|(.., is_gap)| *is_gap).chain(&harmless).collect();
    let tables: Vec<_> = cases.iter().map(|(table, ..)| *table).chain([PLAIN]).collect();
    let ([mut from, _], mut mirror, names) = start(&server, 0, &tables, Setup::ExactlyOnce).await?;
    from.run(&format!("REVOKE SELECT ON {} FROM from_0", names.join(", ")))?;
    mirror.reading.options["gaps"] = json!("ignore");
    mirror.reading.options["snapshot"] = json!("never");
    mirror.reading.restore(&[])?;
    let is_reported = |mirror: &Mirror, name: &str| {
        [" ", ","].iter().any(|end| mirror.reading.log.text().contains(&format!("the table public.{name}{end}")))
    };
    // A gap in a spare table shows that the source has looked at all of them.
    let spare = &names[cases.len()];
    let has_looked = |mirror: &Mirror, from: &mut Psql| {
        act(from, spare, &["ALTER TABLE @ ALTER v TYPE int USING 2; SELECT pg_sleep(0.1)"])?;
        Ok(is_reported(mirror, spare))
    };
    mirror.until(&mut from, has_looked).await?;
    mirror.fail().await?;
    cases.iter().zip(&names).try_for_each(|((_, statements, _), name)| act(&mut from, name, statements))?;
    let wrong = |mirror: &Mirror| -> Vec<_> {
        cases.iter().zip(&names).filter(|((.., is_gap), name)| is_reported(mirror, name) != *is_gap).collect()
    };
    let waited = mirror.until(&mut from, |mirror, _| Ok(wrong(mirror).is_empty())).await;
    waited.map_err(|error| error.context(format!("{:#?}", wrong(&mirror))))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_key_that_changed_under_another_replica_identity_is_a_gap() -> Result<()> {
    let server = PostgresServer::start(&[])?;
    let ([mut from, mut to], mut mirror, names) = start(&server, 0, &[PLAIN], Setup::ExactlyOnce).await?;
    mirror.until(&mut from, |_, from| are_equal(from, &mut to, &names, COMMON_COLUMNS)).await?;
    from.run(
        "BEGIN; ALTER TABLE t0 ALTER v SET NOT NULL, ADD UNIQUE (v); ALTER TABLE t0 REPLICA IDENTITY USING INDEX t0_v_key;
         UPDATE t0 SET k = 99 WHERE k = 1; DELETE FROM t0 WHERE k = 2; ALTER TABLE t0 REPLICA IDENTITY DEFAULT; COMMIT",
    )?;
    mirror.reading.options["gaps"] = json!("fail");
    mirror.fail().await?;
    assert!(error(mirror.reading.events(1).await).contains("it had another replica identity"));
    mirror.reading.options["gaps"] = json!("copy");
    mirror.fail().await?;
    mirror.until(&mut from, |_, from| are_equal(from, &mut to, &names, COMMON_COLUMNS)).await
}

async fn try_all_cases(setup: Setup, is_away: bool) -> Result<()> {
    let server = PostgresServer::start(&["autovacuum=off"])?;
    let cases = setup.cases();
    let tables: Vec<_> = cases.iter().map(|(table, ..)| *table).collect();
    let ([mut from, mut to], mut mirror, names) = start(&server, 0, &tables, setup).await?;
    mirror.until(&mut from, |_, from| are_equal(from, &mut to, &names, COMMON_COLUMNS)).await?;
    if is_away {
        mirror.fail().await?;
    }
    cases.iter().zip(&names).try_for_each(|((_, statements, _), name)| act(&mut from, name, statements))?;

    // The probe that finds this gap has seen all the others.
    from.run("ALTER TABLE last ALTER v TYPE int USING 2")?;
    until_equal(&mut mirror, [&mut from, &mut to], &names, setup).await?;

    let log = mirror.reading.log.text();
    let mut wrong = Vec::new();
    for (case @ (_, statements, _), name) in cases.iter().zip(&names) {
        let was_copied = log.contains(&format!("public.{name} has changed without"));
        if setup.copies_again(*case).is_some_and(|expected| expected != was_copied) {
            wrong.push(format!("{name} was copied again: {was_copied}, after {statements:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}\n{log}");
    Ok(())
}

async fn until_equal(mirror: &mut Mirror, [from, to]: [&mut Psql; 2], names: &[String], setup: Setup) -> Result<()> {
    let Err(error) = mirror.until(from, |_, from| are_equal(from, to, names, setup.compared())).await else {
        return Ok(());
    };
    let [missing, extra] = differences(from, to, names, setup.compared())?;
    Err(error.context(format!("the copy lacks {missing:?} and has {extra:?}")))
}

async fn round(server: &PostgresServer, seed: u64, setup: Setup) -> Result<()> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let eligible: Vec<_> = setup.cases().into_iter().filter(|(.., is_gap)| seed % 4 >= 2 || !is_gap).collect();
    let cases: Vec<_> = eligible.sample(rng, 4).copied().collect();
    let tables: Vec<_> = cases.iter().map(|(table, ..)| *table).collect();
    let ([mut from, mut to], mut mirror, names) = start(server, seed, &tables, setup).await?;
    if cases.iter().all(|(.., is_gap)| !is_gap) {
        mirror.reading.options["gaps"] = json!("ignore");
        mirror.reading.restore(&[])?;
    }
    mirror.reading.bytes = rng.random_range(200..3_000);
    let steps: Vec<_> = cases.iter().map(|_| rng.random_range(0..30)).collect();
    for step in 0..30 {
        for (((_, statements, _), name), _) in cases.iter().zip(&names).zip(&steps).filter(|(_, due)| **due == step) {
            // The owner may have to wait for a snapshot.
            let mut owner = server.psql(&format!("from_{seed}"))?;
            let name = name.clone();
            let statements = *statements;
            let acting = tokio::task::spawn_blocking(move || act(&mut owner, &name, statements));
            while !acting.is_finished() {
                from.run("SELECT pg_logical_emit_message(true, '', '')")?;
                mirror.copy().await?;
            }
            acting.await??;
        }
        from.run("SELECT pg_logical_emit_message(true, '', '')")?;
        mirror.copy().await?;
        if rng.random_bool(0.3) {
            mirror.checkpoint().await?;
        }
        // These come between the rows that an attempt has sent and the snapshot of the next one.
        for name in &names[..cases.len()] {
            let key = rng.random_range(3..20);
            from.run(&format!(
                "DELETE FROM {name} WHERE k = {key}; UPDATE {name} SET v = {step} WHERE k = {key} + 10"
            ))?;
        }
        if rng.random_bool(0.15) || step == 2 {
            mirror.fail().await?;
        }
    }
    let statements: Vec<_> = cases.iter().map(|(_, statements, _)| statements).zip(&steps).collect();
    let waited = until_equal(&mut mirror, [&mut from, &mut to], &names, setup).await;
    waited.with_context(|| format!("after {statements:?}"))?;

    drop(mirror);
    until(&mut from, "SELECT bool_and(NOT active) FROM pg_replication_slots", async || Ok(())).await?;
    from.run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots").map(drop)
}

async fn alternate_rounds(setups: [Setup; 2]) -> Result<()> {
    let server = PostgresServer::start(&[])?;
    for seed in (first_seed()..).take(if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 40 } else { 2 }) {
        round(&server, seed, setups[seed as usize % 2]).await.with_context(|| format!("MILLRACE_SEED={seed}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_mirror_ends_equal_with_both_guarantees_whatever_the_owner_does_between_failures() -> Result<()> {
    alternate_rounds([Setup::AtLeastOnce, Setup::ExactlyOnce]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_mirror_ends_equal_with_table_states_whatever_the_owner_does_between_failures() -> Result<()> {
    alternate_rounds([Setup::TableStates, Setup::OwnPublication]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_gap_stops_each_attempt_and_so_does_a_publication_that_is_younger_than_its_slot() -> Result<()> {
    let (server, mut psql) = server(&[], &PARTED.replace('@', "t"))?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.events(30).await?;
    psql.run("TRUNCATE t_a")?;
    for _ in 0..2 {
        assert!(
            error(reading.events(1).await).contains("public.t has changed without sending its rows: t_a was emptied")
        );
        reading.restore(&reading.offset.clone())?;
    }
    reading.options["gaps"] = json!("ignore");
    reading.restore(&reading.offset.clone())?;
    while !reading.log.text().contains("t_a was emptied") {
        reading.next_texts().await?;
    }
    drop(reading);

    for table in ["filled", "thinned", "emptied"] {
        psql.run(&PLAIN.replace('@', table))?;
    }
    psql.run("CREATE PUBLICATION p; SELECT FROM pg_create_logical_replication_slot('old', 'pgoutput')")?;
    psql.run("INSERT INTO filled VALUES (0); DELETE FROM thinned WHERE k = 1; TRUNCATE emptied")?;
    psql.run("SELECT pg_stat_force_next_flush(); ALTER PUBLICATION p ADD TABLE filled, thinned, emptied")?;
    let published_late = "from before it was published";
    for (table, publication, expected) in [
        ("filled", json!("p"), published_late),
        ("thinned", json!("p"), published_late),
        ("emptied", json!("p"), published_late),
        ("filled", Value::Null, "publication \"millrace_"),
    ] {
        let options = json!({ "tables": [table], "slot": "old", "snapshot": "never", "publication": publication });
        let failure = error(Reading::start(on(&server, options))?.events(1).await);
        assert!(failure.contains(expected), "{failure}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_snapshot_gives_way_to_a_migration_and_begins_again_after_one() -> Result<()> {
    let create =
        "CREATE TABLE heap (v int); CREATE TABLE other (k int PRIMARY KEY); ALTER TABLE heap REPLICA IDENTITY FULL;
        INSERT INTO heap SELECT generate_series(1, 3000); CREATE TABLE copy (v int, w int)";
    let (server, mut psql) = server(&[], create)?;
    // The migration takes its locks in the other order.
    let mut owner = server.psql("postgres")?;
    owner.run("BEGIN; LOCK other")?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["heap", "other"], "snapshot": "initial-only" })))?;
    let migration = async {
        let waits = "SELECT count(*) > 0 FROM pg_locks WHERE relation = 'other'::regclass AND NOT granted";
        until(&mut psql, waits, async || Ok(())).await?;
        owner.run("LOCK heap NOWAIT; COMMIT")
    };
    assert_eq!(tokio::try_join!(reading.texts(3000), migration)?.0.len(), 3000);

    let mut reading = Reading::start(on(&server, json!({ "tables": ["heap"], "gaps": "copy" })))?;
    let mut events = reading.texts(1).await?;
    assert!(events.len() < 3000);
    let offset = reading.checkpoint();
    reading.restore(&offset)?;
    psql.run("ALTER TABLE heap ADD w int")?;
    events.extend(reading.texts(3001).await?);
    let options = on(&server, json!({ "table": "copy", "format": "debezium-json" }));
    Writing::open(&options, &[]).await?.commit(events).await?;
    assert_eq!(psql.run("SELECT count(*), count(DISTINCT v) FROM copy")?, "3000|3000");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_copy_or_its_column_that_was_dropped_is_created_again_only_for_a_new_snapshot() -> Result<()> {
    let (server, mut psql) = server(&[], &PLAIN.replace('@', "t"))?;
    psql.run("CREATE DATABASE other")?;
    let mut copy = server.psql("other")?;
    let sink = json!({ "url": server.url("other"), "format": "debezium-json", "evolve": true });
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "describe": true, "gaps": "copy" })))?;
    Writing::open(&sink, &[]).await?.commit(reading.texts(31).await?).await?;
    let offset = reading.checkpoint();
    psql.run("ALTER TABLE t ADD later int")?;
    for (statement, refusal) in [("ALTER TABLE t DROP v", "lacks the column \"v\""), ("DROP TABLE t", "is missing")] {
        copy.run(statement)?;
        reading.restore(&offset)?;
        let found = error(Writing::open(&sink, &[]).await?.write(reading.texts(1).await?).await);
        assert!(found.contains(refusal), "{found}");
    }

    reading.restore(&offset)?;
    psql.run("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (v)")?;
    let mut writing = Writing::open(&sink, &[]).await?;
    writing.commit(reading.texts(1).await?).await?;
    let meanwhile = async || {
        psql.run("SELECT pg_logical_emit_message(true, '', '')")?;
        writing.commit(reading.next_texts().await?).await.map(drop)
    };
    until(&mut copy, "SELECT count(*) = 30 FROM t", meanwhile).await
}
