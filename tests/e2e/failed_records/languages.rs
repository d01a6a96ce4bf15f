//! The same application in each language against its model: every way to fail at every place, with kills.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use millrace_client::StateOf;
use millrace_client::api::FailedRecord;
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;
use millrace_tests::process::run_to_end;
use millrace_tests::project::Project;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, repository, wait};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::model::{DISTANT, Model, PLACES, WAYS};
use super::{CHECKPOINTS, SKIP, cluster, exported, failed, is_acceptance, output_with, records};

/// Numbers of lines that are posted together. The largest fills more than one batch.
const POSTS: [usize; 4] = [1, 2, 40, 2_500];

/// Which faults a job meets.
#[derive(Clone, Copy)]
enum Faults {
    /// Every way to fail at every place.
    All,
    /// Each way and each place once, unless this is `just acceptance poison`.
    Few,
}

impl Faults {
    /// Returns the numbers of lines that are posted together, and the faults.
    fn plan(self) -> (&'static [usize], Vec<String>) {
        let all = PLACES.iter().flat_map(|place| WAYS.map(|way| format!("{place}!{way}")));
        match self {
            // The test of a capture needs `total!error`.
            Self::Few if !is_acceptance() => {
                (&POSTS[1..3], ["parse!loop", "total!error", "format!memory", "window!trap"].map(str::to_owned).into())
            }
            Self::Few | Self::All => (&POSTS, all.collect()),
        }
    }
}

/// Compares two lists in any order, and shows only their difference.
fn same<T: Ord + Debug>(what: &str, found: Vec<T>, expected: Vec<T>) -> Result<()> {
    let mut surplus = BTreeMap::<T, i32>::new();
    found.into_iter().for_each(|it| *surplus.entry(it).or_default() += 1);
    expected.into_iter().for_each(|it| *surplus.entry(it).or_default() -= 1);
    let difference: Vec<_> = surplus.into_iter().filter(|(_, count)| *count != 0).take(20).collect();
    ensure!(difference.is_empty(), "the surplus in {what} is {difference:?}");
    Ok(())
}

fn uid_and_line(record: &FailedRecord) -> (String, String) {
    (record.uid.clone(), record.content.record.trim_matches('"').to_owned())
}

/// Runs a job to its end, and returns it with its owner.
async fn follows_the_model(hosted: &mut Hosted, bundle: &Path, seed: u64, faults: Faults) -> Result<(User, String)> {
    let (mut random, mut model) = (StdRng::seed_from_u64(seed), Model::default());
    let mut user = hosted.tenant(&format!("seed-{seed}")).await?;
    let options = vec![
        SKIP,
        CHECKPOINTS,
        ("execution.failed-records.stream", "failed"),
        // With the short time, tasks become careful again and again.
        ("execution.failed-records.careful-time", ["1 ms", "5 min", "always"][seed as usize % 3]),
        ("state.backend.type", ["hashmap", "disk"][seed as usize / 2 % 2]),
    ];
    let job = user.run(bundle, Run { options, parallelism: 1 + seed as u32 % 2, ..Run::default() }).await?;
    let (posts, mut faults) = faults.plan();
    let last_round = faults.len() / 2 - 1;
    faults.shuffle(&mut random);
    for (round, faults) in faults.chunks(2).enumerate() {
        let size = posts[round % posts.len()];
        let mut faults = faults.to_vec();
        faults.resize(size.max(2), String::new());
        faults.shuffle(&mut random);
        for post in faults.chunks(size) {
            user.append("in", post.iter().map(|fault| model.line(&mut random, fault) + "\n").collect::<String>())
                .await?;
        }
        if round % 3 == last_round.min(2) {
            tokio::time::sleep(Duration::from_millis(random.random_range(0..1_500))).await;
            user = hosted.kill_and_restart(&user)?;
        }
        let last = model.line(&mut random, "");
        user.append("in", last.clone()).await?;
        output_with(&user, &job, &last).await?;
    }
    let passed = |output: Vec<String>| output.iter().filter(|line| line.starts_with(char::is_numeric)).count();
    wait::until("all lines", async || Ok((passed(records(&user, "out").await?) >= model.passed()).then_some(())))
        .await?;
    has_the_state(&user, &job, &model, &mut random).await?;
    // A bad record that still waits in a window may restart the job, and so fail an attempt to drain it.
    checkpoints::drain_at_last(&user, &job, &hosted.root().join(format!("seed-{seed}/drained"))).await?;
    user.wait_finished(&job).await?;
    same("the output", records(&user, "out").await?, model.output())?;
    same("the list", failed(&user, &job).await?.iter().map(uid_and_line).collect(), model.failed.clone())?;
    let letters =
        records(&user, "failed").await?.into_iter().map(|line| Ok(uid_and_line(&serde_json::from_str(&line)?)));
    same("the stream of failed records", letters.collect::<Result<_>>()?, model.failed)?;
    Ok((user, job))
}

async fn has_the_state(user: &User, job: &str, model: &Model, random: &mut StdRng) -> Result<()> {
    let of = StateOf::Job(job.to_owned());
    let (mut totals, mut timers) = (Vec::new(), Vec::new());
    for line in exported(user, &of, "total").await? {
        let key = line["key"].as_str().with_context(|| line.to_string())?.to_owned();
        match line["timer"]["timestamp"].as_i64() {
            Some(at) => timers.extend((at >= DISTANT).then_some((key, at))),
            // Java keeps an operator's values in one object.
            None => totals.push((key, line["value"].get("total").unwrap_or(&line["value"]).to_string())),
        }
    }
    let key = totals.choose(random).context("no state")?.0.clone();
    same("the state", totals, model.totals.iter().map(|(user, total)| (user.clone(), total.to_string())).collect())?;
    same("the timers", timers, model.timers.iter().filter(|(_, at)| *at >= DISTANT).cloned().collect())?;
    let states = user.client.state(&of, Some("total"), Some(&key), 10).await?.states.context("no states")?;
    let digits = states.values().map(|state| state.0.get().replace(|sign: char| !sign.is_numeric(), ""));
    assert_eq!(digits.collect::<BTreeSet<_>>(), [model.totals[&key].to_string()].into());
    Ok(())
}

/// Checks a bundle, and saves a capture of `total`. Returns the captured line.
async fn check(bundle: &Path, first_seed: u64, faults: Faults, capture: &Path) -> Result<String> {
    let seeds = if is_acceptance() { 3 } else { 1 };
    let (mut hosted, mut line) = (cluster()?, String::new());
    for seed in first_seed..first_seed + seeds {
        let (user, job) =
            follows_the_model(&mut hosted, bundle, seed, faults).await.with_context(|| format!("seed {seed}"))?;
        let failed = failed(&user, &job).await?;
        let record = failed.iter().find(|it| it.content.record.contains("total!error")).context("no such record")?;
        assert!(record.error.contains("a bad record") && record.key.is_some(), "{record:?}");
        user.client.download_capture(&job, &record.id, true, capture).await?;
        line = uid_and_line(record).1;
    }
    Ok(line)
}

#[tokio::test]
async fn rust_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let capture = folder.path().join("bad.capture");
    let line = check(&repository::bundle("poison")?, 3, Faults::All, &capture).await?;
    let (has_passed, text) = run_to_end(&["replay", &capture.to_string_lossy()])?;
    assert!(!has_passed && text.contains("a bad record") && text.contains(&line), "{text}");
    assert!(millrace::testing::replay(poison::build, &capture).unwrap_err().to_string().contains("a bad record"));
    let repaired = |env: &_, _: &_| {
        poison::describe(env, |_, _| Ok(()));
        Ok(())
    };
    let replayed = millrace::testing::replay(repaired, &capture).unwrap();
    assert_eq!((replayed.output, replayed.state.len(), replayed.timers.len()), (vec![line], 1, 1));
    Ok(())
}

/// `files` are the paths of the application and of its test in a new project.
async fn check_project(language: &str, seed: u64, faults: Faults, files: [&str; 2], test: &[&str]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let project = Project::new(folder.path(), language, "poison")?;
    let copy = |file: &str, from: &str, to: &str| -> Result<()> {
        let name = Path::new(file).file_name().context("a name")?;
        let source = std::fs::read_to_string(repository::root().join("tests/fixtures/poison").join(name))?;
        Ok(std::fs::write(project.folder.join(file), source.replace(from, to))?)
    };
    copy(files[0], "", "")?;
    let line = check(&project.build()?, seed, faults, &project.folder.join("bad.capture")).await?;
    copy(files[1], "THE RECORD", &line)?;
    let failure = project.run(test).err().context("the test passes before the repair")?.to_string();
    assert!(failure.contains("a bad record"), "{failure}");
    copy(files[0], "\"!\"", "\"?\"")?;
    project.run(test)
}

#[tokio::test]
async fn python_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    check_project("python", 4, Faults::Few, ["app.py", "test_app.py"], &["python3", "-B", "-m", "unittest"]).await
}

#[tokio::test]
async fn javascript_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    check_project("javascript", 11, Faults::All, ["app.js", "test/app.test.js"], &["npm", "test"]).await
}

#[tokio::test]
async fn go_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    check_project("go", 18, Faults::Few, ["main.go", "main_test.go"], &["go", "test"]).await
}

#[tokio::test]
async fn c_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    check_project("c", 21, Faults::Few, ["app.c", "test.c"], &["make", "--always-make", "test"]).await
}

#[tokio::test]
async fn java_goes_on_without_bad_records_and_replays_them() -> Result<()> {
    let files = ["src/main/java/app/WordCount.java", "src/test/java/app/WordCountTest.java"];
    check_project("java", 28, Faults::Few, files, &["mvn", "--batch-mode", "--quiet", "test"]).await
}

const MATCHING_JOB: &str = r#"
import re
from millrace import application, native

@application
def job(env, args):
    words = env.read(native("stream", "text", name="in")).flat_map(str.split)
    matches = words.map(re.compile(r"n=(.+)").match, uid="match").filter(bool)
    numbers = matches.flat_map(lambda match: [int(match[1])])
    numbers.write(native("stream", "text", name="out"))
"#;

#[tokio::test]
async fn the_search_does_not_blame_objects_that_only_chained_functions_see() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let project = Project::new(folder.path(), "python", "matching")?;
    std::fs::write(project.folder.join("app.py"), MATCHING_JOB)?;
    let bundle = project.build()?;

    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("matching").await?;
    let job = super::start(&user, &bundle, &[SKIP, CHECKPOINTS]).await?;
    user.append("in", "n=1 other n=two n=3\nn=4\n".to_owned()).await?;

    assert_eq!(output_with(&user, &job, "4").await?, ["1", "3", "4"]);
    let failed = failed(&user, &job).await?;
    assert_eq!(failed.iter().map(uid_and_line).collect::<Vec<_>>(), [("match".to_owned(), "n=two".to_owned())]);
    assert!(failed[0].error.contains("ValueError"), "{failed:?}");
    Ok(())
}
