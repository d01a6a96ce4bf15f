//! New code reads the stored state before it takes over, so that no record is blamed for that state.

use std::path::Path;

use anyhow::{Result, ensure};
use millrace_tests::checkpoints;
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;

use super::{CHECKPOINTS, SKIP, failed, output_with};

const PAYMENT: &str = r#"{"user":"ann","cents":10}"#;

fn args<'a>(key: &'a str, shape: &'a str) -> Vec<&'a str> {
    vec!["--kind", "balances", "--key", key, "--shape", shape]
}

/// `renamed` is `windows.js` with another name for its class. Its arguments stand for further changes.
pub(super) async fn code_that_cannot_read_the_state_is_refused(
    hosted: &Hosted,
    bundle: &Path,
    renamed: &Path,
) -> Result<()> {
    let user = hosted.tenant("upgrades").await?;
    let run = |args, from| Run { args, from, options: vec![SKIP, CHECKPOINTS], ..Run::default() };
    let job = user.run(bundle, run(args("user", "same"), None)).await?;
    user.append("in", PAYMENT).await?;
    output_with(&user, &job, "ann 10").await?;
    let upgrade = async |to: &Path, args: Vec<&str>| {
        user.command(&[&["upgrade", &job, &to.to_string_lossy(), "--"][..], &args].concat()).await
    };
    // A longer graph needs a restart.
    for (to, key, shape, words) in [
        (renamed, "user", "same", "the state \"state\" of the operator \"balances\""),
        (renamed, "user", "longer", "Balance"),
        (bundle, "pair", "same", "is now [\"ann\",0]"),
        (bundle, "object", "longer", "would no longer find its state"),
        (bundle, "number", "same", "is now 3"),
    ] {
        let (is_done, said) = upgrade(to, args(key, shape)).await?;
        ensure!(!is_done && said.contains(words), "{key} {shape}: {said}");
    }
    let (is_done, said) = upgrade(bundle, args("user", "same")).await?;
    ensure!(is_done && said.contains("barrier"), "{said}");
    user.append("in", PAYMENT).await?;
    output_with(&user, &job, "ann 20").await?;
    assert_eq!(failed(&user, &job).await?.len(), 0);

    let savepoint = user.stop(&job).await?;
    let next = user.run(renamed, run(args("user", "same"), Some(&savepoint))).await?;
    let failure = user.wait_failed(&next).await?;
    ensure!(failure.contains("cannot go on with the state \"state\""), "{failure}");
    Ok(())
}

pub(super) async fn a_window_that_would_lose_its_records_is_refused(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("resized").await?;
    let args = |size, function| vec!["--kind", "open", "--size", size, "--function", function];
    // More than wait for their fold.
    user.append("in", format!("{PAYMENT}\n").repeat(500)).await?;
    let job =
        user.run(bundle, Run { args: args("1000", "fold"), options: vec![CHECKPOINTS], ..Run::default() }).await?;
    checkpoints::wait_for(&user, &job, |counts| counts.completed > 2).await?;
    for (args, words) in [(args("3000", "fold"), "size-1000"), (args("1000", "process"), "has folded the records")] {
        let (is_done, said) =
            user.command(&[&["upgrade", &job, &bundle.to_string_lossy(), "--"][..], &args].concat()).await?;
        ensure!(!is_done && said.contains(words), "{args:?}: {said}");
    }
    user.cancel(&job).await
}
