//! `millrace top` on a real terminal: it shows a job, reacts to keys, and restores the terminal, however it ends.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::repository;

use crate::cli::terminal::Terminal;

/// Control sequences that leave the alternate screen and show the cursor again.
const LEAVES: [&str; 2] = ["\u{1b}[?1049l", "\u{1b}[?25h"];

#[tokio::test]
async fn it_shows_a_job_and_leaves_the_terminal_as_it_was() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let run = Run { args: vec!["unbounded"], ..Run::default() };
    let job = cluster.run(&repository::bundle("faulty")?, run).await?;
    cluster.wait_running(&job).await?;
    let top = format!("{} top -m {}", repository::millrace()?.display(), cluster.address());
    let id = job.get(..8).context("an id")?;

    let printed = Command::new("sh").args(["-c", &format!("{top} --once {id}")]).output()?;
    let text = String::from_utf8(printed.stdout)?;
    ensure!(printed.status.success() && text.contains("1 of 2 slots free") && text.contains(id), "{text}");
    ensure!(text.contains('%') && !text.contains('\u{1b}'), "{text}");
    // The job is one chain, so no other task reports its records.
    let row = text.lines().find(|line| line.starts_with(id)).context("the job's row")?;
    let rate = row.split_whitespace().nth(4).map(|rate| rate.replace(',', "").parse::<u64>());
    ensure!(matches!(rate, Some(Ok(1..))), "{row}");

    // `top` exits on a key press, on a signal, and if it cannot reach the cluster when it starts.
    let mut by_key = Terminal::run(&format!("{top}; echo ended:$?; stty -a; echo over"))?;
    by_key.wait_for(id)?;
    by_key.press("q")?;
    let by_signal = Terminal::run(&format!("sh -c 'echo pid:$$:; exec {top}'; echo ended:$?; stty -a; echo over"))?;
    let shown = by_signal.wait_for(id)?;
    let pid = shown.split("pid:").nth(1).and_then(|rest| rest.split(':').next()).context("a process id")?;
    ensure!(Command::new("kill").args(["-TERM", pid]).status()?.success());
    for terminal in [&by_key, &by_signal] {
        let shown = terminal.wait_for("over\r")?;
        ensure!(shown.contains("ended:0") && shown.contains(" icanon ") && shown.contains(" echo "), "{shown:?}");
        let ended = shown.find("ended:").unwrap_or_default();
        ensure!(LEAVES.iter().all(|leaves| shown.rfind(leaves).is_some_and(|at| at < ended)), "{shown:?}");
    }
    drop(cluster);
    let without = Terminal::run(&format!("{top}; echo ended:$?; echo over"))?;
    let shown = without.wait_for("over\r")?;
    ensure!(shown.contains("no answer from the cluster") && shown.contains("ended:1"), "{shown:?}");
    ensure!(!shown.contains("\u{1b}[?1049h"), "the terminal was taken for nothing: {shown:?}");
    Ok(())
}
