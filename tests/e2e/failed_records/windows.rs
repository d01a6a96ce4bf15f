//! Bad records in windows, reduces and key selectors, in the SDKs that are built on `sdk/core`.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;
use millrace_tests::project::Project;
use millrace_tests::repository;
use millrace_tests::user::User;
use millrace_types::JobStatus;
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde_json::Value;

use super::window_model::{input, rows};
use super::{SKIP, failed, is_acceptance, records, upgrades};

/// Whether a job has to find its bad records. No job may skip a good one, or write a wrong row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Finishes,
    /// It may fail if the first record of a key or window is bad.
    FinishesAfterAGoodFirst,
    MayFail,
    /// The input has no bad record, and the function fails.
    Fails,
}
use Outcome::{Fails, Finishes, FinishesAfterAGoodFirst, MayFail};

/// The kind of window, its function, and the outcome. `+` adds a merge.
const CASES: [(&str, &str, Outcome); 30] = [
    ("running", "reduce", FinishesAfterAGoodFirst),
    ("tumbling", "reduce", Finishes),
    ("session", "fold", Finishes),
    ("count", "process", Finishes),
    ("running", "fold", Finishes),
    ("tumbling", "fold", Finishes),
    ("tumbling", "process", Finishes),
    ("late", "reduce", Finishes),
    ("sliding", "fold", Finishes),
    ("sliding", "fold+", Finishes),
    ("sliding", "reduce", Finishes),
    ("sliding", "reduce+", Finishes),
    ("sliding", "process", Finishes),
    ("session", "fold+", Finishes),
    ("session", "reduce", Finishes),
    ("session", "reduce+", Finishes),
    ("session", "process", MayFail),
    ("count", "fold", Finishes),
    ("count", "reduce", Finishes),
    ("count", "several", Finishes),
    ("end", "fold", Finishes),
    ("end", "reduce", Finishes),
    ("end", "process", Finishes),
    ("tumbling", "alike", Fails),
    ("tumbling", "ended", Fails),
    ("count", "few", Fails),
    ("slidingCount", "fold", Finishes),
    ("slidingCount", "reduce", FinishesAfterAGoodFirst),
    ("pairs", "marked", Fails),
    ("growing", "several", Fails),
];

/// A default run has the first cases, and every third of the others.
const FIRST_CASES: usize = 4;

/// Runs a job to its end. Returns whether it has finished, and the records that it has skipped.
async fn run(user: &User, bundle: &Path, args: Vec<&str>) -> Result<(Result<(), String>, Vec<Value>)> {
    let options = vec![SKIP, ("restart-strategy.type", "none")];
    let job = user.run(bundle, Run { args, options, ..Run::default() }).await?;
    let has_finished = user.wait_for(&job, |job| job.state.is_terminal()).await?.state == JobStatus::Finished;
    let skipped = failed(user, &job).await?.into_iter().filter(|record| record.skipped);
    let skipped = skipped.map(|record| serde_json::from_str(&record.content.record)).collect::<Result<_, _>>()?;
    Ok((if has_finished { Ok(()) } else { Err(user.failure(&job).await?) }, skipped))
}

async fn follows_the_model(
    user: &User,
    bundle: &Path,
    (kind, function, outcome): (&str, &str, Outcome),
    seed: u64,
) -> Result<()> {
    let has_bad_first = seed.is_multiple_of(2);
    let mut input = input(
        &mut StdRng::seed_from_u64(seed),
        has_bad_first,
        is_acceptance() || (kind, function) == ("tumbling", "reduce"),
    );
    if outcome == Fails {
        input.retain(|record| record.cents.is_some());
    }
    user.put("/files/in", input.iter().map(|record| record.json()).collect::<String>()).await?.ok()?;
    let merges = function.ends_with('+').to_string();
    let args = vec!["--kind", kind, "--function", function.trim_end_matches('+'), "--merges", &merges];
    let (end, skipped) = run(user, bundle, args).await?;
    let ids: BTreeSet<_> = skipped.iter().filter_map(|record| record["id"].as_u64()).collect();
    ensure!(skipped.iter().all(|record| record["cents"] == "n/a"), "a good record was skipped: {skipped:?}");
    ensure!(ids.len() == skipped.len(), "a record was reported twice: {skipped:?}");
    if let Err(failure) = end {
        let may_fail = matches!(outcome, MayFail | Fails) || (outcome == FinishesAfterAGoodFirst && has_bad_first);
        ensure!(
            may_fail && failure.contains(if outcome == Fails { "a bad window" } else { "a bad record" }),
            "{failure}"
        );
        return Ok(());
    }
    ensure!(outcome != Fails, "the job has finished");
    let mut found = records(user, "out").await?;
    found.sort();
    let expected = rows(kind, input.into_iter().filter(|record| !ids.contains(&(record.id as u64))));
    let difference = found.iter().zip(&expected).find(|(found, expected)| found != expected);
    ensure!(
        found == expected,
        "{} rows for {}, first {difference:?}, after skipping {skipped:?}",
        found.len(),
        expected.len()
    );
    Ok(())
}

async fn all_follow_the_model(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let is_run = |at: &usize| is_acceptance() || *at < FIRST_CASES || at % 3 == 2;
    let first = std::env::var("MILLRACE_SEED").map_or(Ok(0), |seed| seed.parse())?;
    let user = hosted.tenant("windows").await?;
    let mut faults = Vec::new();
    for seed in first..first + if is_acceptance() { 4 } else { 1 } {
        for case @ (kind, function, _) in (0..CASES.len()).filter(is_run).map(|at| CASES[at]) {
            let result = follows_the_model(&user, bundle, case, seed).await;
            faults.extend(result.err().map(|error| format!("MILLRACE_SEED={seed}, {kind} {function}: {error:#}")));
            user.delete("/streams/out").await?;
        }
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(())
}

async fn only_the_item_without_a_key_is_skipped(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("items").await?;
    let order = r#"{"items":[{"article":"tea","count":10},{"count":1},{"article":"jam","count":2}]}"#;
    user.put("/files/in", format!("{{no\n{order}\n")).await?.ok()?;
    let job = user.run(bundle, Run { args: vec!["--kind", "items"], options: vec![SKIP], ..Run::default() }).await?;
    user.wait_finished(&job).await?;
    assert_eq!(records(&user, "out").await?, ["TEA 10", "JAM 2"]);
    let item = failed(&user, &job).await?.into_iter().nth(1).context("too few failed records")?;
    assert_eq!(
        (&*item.content.record, item.input.map(|input| input.record)),
        (r#"{"count":1}"#, Some(order.to_owned()))
    );
    Ok(())
}

/// Without state, each payment fails too, but in another way.
async fn a_record_that_needs_state_is_not_skipped_for_a_fault_of_that(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("accounts").await?;
    let input = [
        r#"{"user":"a","opens":true,"limits":{"day":5}}"#,
        r#"{"user":"b","opens":true}"#,
        r#"{"user":"b","cents":1}"#,
    ];
    user.put("/files/in", input.join("\n")).await?.ok()?;
    let (end, skipped) = run(&user, bundle, vec!["--kind", "accounts"]).await?;
    ensure!(skipped.is_empty() && end.is_err_and(|failure| failure.contains("never skipped")), "{skipped:?}");
    Ok(())
}

#[tokio::test]
async fn a_job_is_as_if_its_bad_records_had_never_come_or_fails() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let project = Project::new(hosted.folder.path(), "javascript", "windows")?;
    // A search fails in dozens of instances, and each would decode the source map for a position that no case looks at.
    let manifest = project.folder.join("millrace.toml");
    std::fs::write(&manifest, std::fs::read_to_string(&manifest)?.replace(r#", "target/app.js.map""#, ""))?;
    let source = std::fs::read_to_string(repository::root().join("tests/fixtures/poison/windows.js"))?;
    let build = |source: String| std::fs::write(project.folder.join("app.js"), source).map(|()| project.build());
    let (bundle, renamed) = (hosted.folder.path().join("windows.mrb"), source.replace("\"Balance\"", "\"Account\""));
    std::fs::rename(build(source)??, &bundle)?;
    all_follow_the_model(&hosted, &bundle).await?;
    only_the_item_without_a_key_is_skipped(&hosted, &bundle).await?;
    a_record_that_needs_state_is_not_skipped_for_a_fault_of_that(&hosted, &bundle).await?;
    upgrades::records_before_a_barrier_are_folded_by_the_old_code(&hosted, &bundle).await?;
    upgrades::the_first_record_of_a_reduce_can_be_skipped_after_a_savepoint(&hosted, &bundle).await?;
    upgrades::records_that_earlier_code_has_stored_are_not_skipped(&hosted, &bundle).await?;
    upgrades::new_code_is_tried_on_stored_values(&hosted, &bundle).await?;
    upgrades::a_window_that_would_lose_its_records_is_refused(&hosted, &bundle).await?;
    upgrades::code_that_cannot_read_the_state_is_refused(&hosted, &bundle, &build(renamed)??).await
}

/// Such a bundle passes a whole window to its function as one row, and cannot list the records that wait.
#[tokio::test]
async fn a_failing_window_of_release_0_3_stops_the_job_and_asks_for_a_rebuild() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("windows").await?;
    let bundle = repository::root().join("tests/released/f6bced36/windows.mrb");
    let record = |id: u32, cents: &str| format!(r#"{{"id":{id},"key":"a","at":{id},"cents":{cents}}}"#);
    let with_second = |cents: &str| [record(1, "1"), record(2, cents), record(3, "1"), record(4, "1")].join("\n");

    user.put("/files/in", with_second(r#""n/a""#)).await?.ok()?;
    for (kind, function) in [("tumbling", "process"), ("tumbling", "fold"), ("count", "process"), ("count", "reduce")] {
        let (end, skipped) = run(&user, &bundle, vec!["--kind", kind, "--function", function]).await?;
        let failure = end.err().with_context(|| format!("{kind} {function} has finished, and skipped {skipped:?}"))?;
        ensure!(failure.contains("a bad record") && failure.contains("rebuild"), "{kind} {function}: {failure}");
        ensure!(skipped.is_empty(), "{kind} {function} has skipped {skipped:?}");
    }

    user.put("/files/in", with_second("1")).await?.ok()?;
    let (end, _) = run(&user, &bundle, vec!["--kind", "tumbling", "--function", "process"]).await?;
    assert_eq!((end, records(&user, "out").await?), (Ok(()), vec!["a 0-100 4".to_owned()]));
    Ok(())
}
