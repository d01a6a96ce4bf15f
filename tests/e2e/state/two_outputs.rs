//! Tasks with a two-phase-commit sink and further outputs: the committed rows and the rows computed from the same
//! records are both exact, whichever process dies.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_tests::checkpoints;
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;

/// Returns only the words, from rows of words and their counts.
fn words(counts: &[String]) -> Vec<String> {
    let mut words: Vec<String> =
        counts.iter().map(|row| row.split(',').next().unwrap_or_default().to_owned()).collect();
    words.sort_unstable();
    words
}

fn compare(output: &Path, expected: &Expected) -> Result<()> {
    let counts = committed_rows(&output.join("counts"))?;
    let mut read = committed_rows(&output.join("words"))?;
    read.sort_unstable();
    ensure!(read == words(&counts), "{} words were committed, and {} counts", read.len(), counts.len());
    expected.compare(counts).context("beside the exchange")?;
    expected.compare(committed_rows(&output.join("again"))?).context("after the exchange")?;
    Ok(())
}

/// The source's task commits words and forwards them; the counting task commits counts and forwards them.
#[tokio::test]
async fn what_a_task_commits_and_what_it_sends_on_are_both_exact_after_a_kill() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 3, 2, &["--file-root", "/"]).await?;
    for unaligned in ["false", "true"] {
        let options = [
            ("execution.checkpointing.interval", "100 ms"),
            ("execution.checkpointing.unaligned.enabled", unaligned),
            ("restart-strategy.type", "fixed-delay"),
            ("restart-strategy.fixed-delay.attempts", "3"),
            ("restart-strategy.fixed-delay.delay", "10 ms"),
        ];
        let mut query = Query::start(&cluster, &folder.path().join(unaligned), "wc-twice", 3, &options).await?;
        query.wait_for_checkpoints(&cluster, 1).await?;
        let victim = cluster.running(&query.job).await?;
        cluster.kill_task_manager(victim)?;
        cluster.add_task_manager()?;
        checkpoints::wait_for(&cluster, &query.job, |stats| stats.restored >= 1).await?;
        let records = query.finish(&cluster).await?;
        // The event density does not matter for sentences.
        let expected = Expected::of("wc", records, 1)?;
        compare(&query.output(), &expected).with_context(|| format!("unaligned: {unaligned}"))?;
    }
    Ok(())
}
