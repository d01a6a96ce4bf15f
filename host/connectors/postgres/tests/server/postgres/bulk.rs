//! The sink's short cuts give what one statement for each row gives. `MILLRACE_SEED=N` repeats a run.

use anyhow::{Context, Result};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::drivers::{Writing, error, first_seed, on, server};

/// Types, each with texts at the edge of what it takes.
const SAMPLES: [(&str, &[&str]); 11] = [
    ("boolean", &["true", "false"]),
    ("smallint", &["32767", "-32768"]),
    ("integer", &["2147483647", "+10"]),
    ("bigint", &["-9223372036854775808"]),
    ("real", &["3.4e38", "1.2e-38", "0"]),
    ("double precision", &["1.7e308", "2.3e-308", ".5"]),
    ("numeric", &["-1.50", "10"]),
    ("uuid", &["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"]),
    ("date", &["2024-02-29", "0001-12-31", "1900-02-28"]),
    ("timestamp", &["2026-04-30T23:59:59.999999"]),
    ("timestamptz", &["9999-12-31T20:50:50.5Z"]),
];

fn damaged(random: &mut StdRng, text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let at = random.random_range(0..bytes.len());
    let other = *b"0123456789999-+.:eTZ ".choose(random).unwrap();
    match random.random_range(0..5) {
        0 => bytes.insert(at, other),
        1 => drop(bytes.remove(at)),
        _ => bytes[at] = other,
    }
    String::from_utf8(bytes).unwrap()
}

#[tokio::test]
async fn no_checkpoint_has_a_value_that_the_server_cannot_parse() -> Result<()> {
    let columns: Vec<_> = SAMPLES.iter().map(|(name, _)| format!("\"{name}\" {name}")).collect();
    let create = format!(
        "CREATE DOMAIN present AS int NOT NULL DEFAULT 1; CREATE TABLE t ({}, present present);
         CREATE FUNCTION parses(value text, type text) RETURNS bool LANGUAGE plpgsql AS $$
             BEGIN EXECUTE format('SELECT %L::%s', value, type); RETURN true; EXCEPTION WHEN OTHERS THEN RETURN false; END $$;
         CREATE DATABASE latin ENCODING LATIN1 LOCALE 'C' TEMPLATE template0",
        columns.join(", ")
    );
    let (server, mut psql) = server(&[], &create)?;
    let mut random = StdRng::seed_from_u64(first_seed());
    let mut bad = vec![json!({ "present": null })];
    for (name, texts) in SAMPLES {
        for text in (0..40).map(|at| damaged(&mut random, texts[at % texts.len()])) {
            if psql.run(&format!("SELECT parses('{text}', '{name}')"))? == "f" {
                bad.push(json!({ name: text }));
            }
        }
    }
    let mut writing = Writing::open(&on(&server, json!({ "table": "t" })), &[]).await?;
    for record in bad {
        // The sink converts a few of these, such as negative years.
        if writing.write([&record]).await.is_ok()
            && let Ok(committables) = writing.prepare().await
        {
            writing.sink.commit(&committables).await.with_context(|| record.to_string())?;
        }
    }
    writing.commit(SAMPLES.iter().flat_map(|(name, texts)| texts.iter().map(|text| json!({ *name: text })))).await?;

    server.psql("latin")?.run("CREATE TABLE t (s text)")?;
    let mut writing = Writing::open(&json!({ "url": server.url("latin"), "table": "t" }), &[]).await?;
    writing.write([json!({ "s": "€" })]).await?;
    assert!(writing.prepare().await.is_err());
    Ok(())
}

fn random_row(random: &mut StdRng, key: u32) -> Value {
    let pieces = ["\\", "\t", "\n", "\r", "\\N", "\\.", "é", "\"", " ", "\u{8}", "a"];
    let mut text = || (0..random.random_range(0..4)).map(|_| *pieces.choose(random).unwrap()).collect::<String>();
    let first = text();
    let item = text();
    json!({ "k": key, "s": random.random_bool(0.9).then_some(first), "a": [item, null], "b": "AFz/", "i": "1:30" })
}

#[tokio::test]
async fn copied_rows_equal_those_that_are_written_one_by_one() -> Result<()> {
    let (server, mut psql) = server(&[], "CREATE TABLE seen (k int)")?;
    let mut random = StdRng::seed_from_u64(first_seed());
    let cases = [
        ("interval", ""),
        ("interval minute to second", ""),
        ("interval", "CREATE RULE note AS ON INSERT TO fast DO ALSO INSERT INTO seen VALUES (new.k)"),
    ];
    for (interval, rule) in cases {
        psql.run(&format!(
            "DROP TABLE IF EXISTS fast, slow;
             CREATE TABLE fast (k int PRIMARY KEY, s char(12), a text[], b bytea, i {interval}, d int DEFAULT 7);
             CREATE TABLE slow (LIKE fast INCLUDING ALL); {rule}"
        ))?;
        // The last run meets rows of the first. A table with rules takes no upserts.
        let (key, runs) = if rule.is_empty() {
            (json!(["k"]), &[0..300, 300..600, 250..700][..])
        } else {
            (json!([]), &[0..150, 150..300][..])
        };
        let mut fast = Writing::open(&on(&server, json!({ "table": "fast", "key": key })), &[]).await?;
        let mut slow =
            Writing::open(&on(&server, json!({ "table": "slow", "key": key, "rejected": "skip" })), &[]).await?;
        for run in runs {
            let rows: Vec<_> = run.clone().map(|key| random_row(&mut random, key)).collect();
            fast.commit(&rows).await?;
            slow.commit(&rows).await?;
            let equal = "SELECT count(*) FROM fast JOIN slow ON fast::text = slow::text";
            assert_eq!(psql.run(equal)?, run.end.to_string(), "{interval}");
        }
    }
    assert_eq!(psql.run("SELECT count(*) FROM seen")?, "300");

    psql.run(
        "CREATE DOMAIN present AS int NOT NULL; CREATE TABLE lacking (k int, v present);
         CREATE FUNCTION has_room() RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN count(*) < 10 FROM small; END';
         CREATE TABLE small (k int CHECK (has_room()))",
    )?;
    for (table, code) in [("lacking", "23502"), ("small", "23514")] {
        let mut writing = Writing::open(&on(&server, json!({ "table": table })), &[]).await?;
        assert!(error(writing.commit((0..200).map(|key| json!({ "k": key }))).await).contains(code), "{table}");
    }
    Ok(())
}
