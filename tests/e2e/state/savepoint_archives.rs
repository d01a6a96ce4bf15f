//! A savepoint as one archive: Python's zipfile reads it, and damaged or crafted ones are refused and leave nothing.

use std::collections::BTreeMap;
use std::io::{Cursor, Read, Write};

use anyhow::{Context, Result, ensure};
use millrace_client::api::SavepointInfo;
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::{checkpoints, python, repository};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use zip::write::SimpleFileOptions;

type Files = Vec<(String, Vec<u8>)>;

/// Unpacks an archive and packs it again, compressed, as a customer's tools would.
const REPACK: &str = "
import io, sys, zipfile
given, packed = zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read())), io.BytesIO()
with zipfile.ZipFile(packed, 'w', zipfile.ZIP_DEFLATED) as archive:
    for name in reversed(given.namelist()):
        archive.writestr(name, given.read(name))
sys.stdout.buffer.write(packed.getvalue())
";

fn unpacked(archive: &[u8]) -> Result<Files> {
    let mut zip = zip::ZipArchive::new(Cursor::new(archive))?;
    let names: Vec<u8> = python::run(
        &["-c", "import io, sys, zipfile; print(*zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read())).namelist())"],
        archive,
    )?;
    let mut files = Files::new();
    for name in std::str::from_utf8(&names)?.split_whitespace() {
        let mut content = Vec::new();
        zip.by_name(name)?.read_to_end(&mut content)?;
        files.push((name.to_owned(), content));
    }
    Ok(files)
}

fn packed(files: &Files) -> Result<Vec<u8>> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        zip.start_file(name, SimpleFileOptions::default())?;
        zip.write_all(content)?;
    }
    Ok(zip.finish()?.into_inner())
}

/// Returns archives that are no savepoints, each with what is wrong with it. `outside` is a path that none may reach.
fn crafted(archive: &[u8], outside: &str) -> Result<Vec<(String, Vec<u8>)>> {
    let files = unpacked(archive)?;
    ensure!(files.len() > 1, "the savepoint has no file of state");
    let mut wrong = vec![
        ("nothing".to_owned(), Vec::new()),
        ("text".to_owned(), b"no archive".to_vec()),
        ("the first half".to_owned(), archive[..archive.len() / 2].to_vec()),
        ("no files".to_owned(), packed(&Files::new())?),
    ];
    let mut change = |what: String, change: &dyn Fn(&mut Files)| -> Result<()> {
        let mut files = files.clone();
        change(&mut files);
        wrong.push((what, packed(&files)?));
        Ok(())
    };
    let upwards = "../".repeat(12) + outside.trim_start_matches('/');
    for name in ["extra", "../extra", outside, &upwards] {
        change(format!("{name} besides"), &|files| files.push((name.to_owned(), vec![1])))?;
    }
    for (at, (name, content)) in files.iter().enumerate() {
        change(format!("no {name}"), &|files| drop(files.remove(at)))?;
        change(format!("a bit of {name}"), &|files| files[at].1[content.len() / 2] ^= 1)?;
        change(format!("a shorter {name}"), &|files| files[at].1.truncate(content.len() - 1))?;
        change(format!("{name} elsewhere"), &|files| files[at].0.clone_from(&upwards))?;
    }
    change("64 MiB that take no room".to_owned(), &|files| files[0].1.resize(64 << 20, 0))?;
    Ok(wrong)
}

#[tokio::test]
async fn only_a_whole_savepoint_is_taken_from_an_archive() -> Result<()> {
    let hosted = Hosted::start(&["execution.checkpointing.data-inline-threshold=1 b"])?;
    let owner = hosted.tenant("acme").await?;
    let tally = repository::bundle("tally")?;
    let options = vec![("execution.checkpointing.interval", "200 ms")];
    let run = Run { args: vec!["--output", "files://rows"], parallelism: 2, options, ..Run::default() };
    let job = owner.run(&tally, run.clone()).await?;
    checkpoints::wait_for(&owner, &job, |stats| stats.completed >= 3).await?;
    let location = owner.stop(&job).await?;
    let listed = owner.savepoints().await?.pop().context("the savepoint is not listed")?;
    assert_eq!((&listed.location, listed.job.as_ref(), listed.is_checkpoint), (&location, Some(&job), false));
    let archive = owner.get(&format!("/savepoints/{}", listed.id)).await?.bytes()?;

    let user = hosted.limited("mover", json!({ "savepoint-bytes": 1 << 20 })).await?;
    let outside = hosted.folder.path().join("outside");
    for (what, wrong) in crafted(&archive, outside.to_str().context("a path")?)? {
        user.post("/savepoints", wrong).await?.is_refused().with_context(|| format!("an archive with {what}"))?;
    }
    assert!(!outside.exists());
    assert_eq!((user.savepoints().await?, user.used("savepoint-bytes").await?), (Vec::new(), 0));
    // Some bytes of an archive mean nothing. One that is taken must have become the same savepoint.
    let mut random = StdRng::seed_from_u64(1);
    let sorted = |archive: &[u8]| unpacked(archive).map(BTreeMap::from_iter);
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 1_000 } else { 10 };
    for _ in 0..rounds {
        let mut damaged = archive.to_vec();
        damaged[random.random_range(0..archive.len())] ^= 1 << random.random_range(0..8);
        let answer = user.post("/savepoints", damaged).await?;
        if answer.is_refused().is_err() {
            let path = format!("/savepoints/{}", answer.parsed::<SavepointInfo>()?.id);
            assert!(sorted(&user.get(&path).await?.bytes()?)? == sorted(&archive)?);
            user.delete(&path).await?.ok()?;
        }
    }

    let theirs = user.run(&tally, Run { from: Some(&location), ..run.clone() }).await;
    assert!(theirs.is_err(), "a job starts from another tenant's savepoint");
    let uploaded: SavepointInfo = user.post("/savepoints", python::run(&["-c", REPACK], &archive)?).await?.parsed()?;
    owner.delete(&format!("/savepoints/{}", listed.id)).await?.ok()?;
    assert_eq!(owner.savepoints().await?, Vec::new());
    // The savepoint names part files of its first owner, which the new job must not touch.
    let job = user.run(&tally, Run { from: Some(&uploaded.location), ..run }).await?;
    let stats = checkpoints::wait_for(&user, &job, |stats| stats.completed > 0 || stats.restored > 1).await?;
    ensure!(stats.restored == 1, "{}", user.failure(&job).await?);
    Ok(())
}
