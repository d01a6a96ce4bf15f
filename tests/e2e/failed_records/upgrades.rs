//! New code reads the stored state before it takes over, so that no record is blamed for that state.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_tests::checkpoints;
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;

use super::{CHECKPOINTS, SKIP, failed, output_with};

const PAYMENT: &str = r#"{"user":"ann","cents":10}"#;

fn args<'a>(key: &'a str, shape: &'a str) -> Vec<&'a str> {
    vec!["--kind", "balances", "--key", key, "--shape", shape, "--user", "text"]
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
    ensure!(failure.contains("cannot restore the state \"state\""), "{failure}");

    // Only a new record shows that the type has changed before the key selector.
    let numbered = [&args("user", "same")[..7], &["length"]].concat();
    let idle = user.run(bundle, run(numbered.clone(), Some(&savepoint))).await?;
    user.wait_running(&idle).await?;
    let unchecked = user.stop(&idle).await?;
    let next = user.run(bundle, run(args("user", "same"), Some(&savepoint))).await?;
    user.wait_running(&next).await?;
    let (is_done, said) =
        user.command(&[&["upgrade", &next, &bundle.to_string_lossy(), "--"][..], &numbered].concat()).await?;
    ensure!(is_done && said.contains("unverified"), "{said}");
    user.append("in", PAYMENT).await?;
    for job in [next, user.run(bundle, run(numbered.clone(), Some(&unchecked))).await?] {
        let failure = user.wait_failed(&job).await?;
        ensure!(failure.contains("stored keys look like \"ann\", but the records now have keys like 3"), "{failure}");
    }
    let mut accepting = run(numbered, Some(&savepoint));
    accepting.options.push(("execution.state-recovery.ignore-unclaimed-state", "true"));
    let next = user.run(bundle, accepting).await?;
    output_with(&user, &next, "3 10").await?;
    user.cancel(&next).await
}

/// With one key, only one of the two subtasks has state.
pub(super) async fn new_code_is_tried_on_stored_values(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("evolving").await?;
    let args = |change| vec!["--kind", "evolving", "--change", change];
    user.append("in", PAYMENT).await?;
    let run = Run { args: args("none"), parallelism: 2, options: vec![CHECKPOINTS], ..Run::default() };
    let job = user.run(bundle, run).await?;
    output_with(&user, &job, "ann 1").await?;

    for (change, is_accepted, words) in [
        ("added", false, "\"counts\": on the old code's values it computes NaN"),
        ("renamed", false, "\"sessions\": on the old code's values it computes NaN"),
        ("defaulted", false, "each version alone emits"),
        ("retyped", false, "keys like \"ann\" now have keys like 3"),
        ("doubled", true, "state is compatible"),
        ("migrated", true, "state is unverified"),
    ] {
        let (is_done, said) =
            user.command(&[&["upgrade", &job, &bundle.to_string_lossy(), "--"][..], &args(change)].concat()).await?;
        ensure!(is_done == is_accepted && said.contains(words), "{change}: {said}");
    }

    user.append("in", PAYMENT).await?;
    output_with(&user, &job, "ann 2").await?;

    let savepoint = user.stop(&job).await?;
    let restore = ["run", "--detached", "-s", &savepoint, &bundle.to_string_lossy(), "--"];
    for (change, is_unverified) in [("migrated", false), ("added", true)] {
        let (is_done, said) = user.command(&[&restore[..], &args(change)].concat()).await?;
        ensure!(is_done && said.contains("unverified state") == is_unverified, "{change}: {said}");

        let mut words = said.split(|letter: char| !letter.is_ascii_hexdigit());
        user.cancel(words.rfind(|word| word.len() == job.len()).context("no job ID")?).await?;
    }
    Ok(())
}

pub(super) async fn records_before_a_barrier_are_folded_by_the_old_code(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("waiting").await?;
    let args = |field| vec!["--kind", "waiting", "--field", field];
    let run = |field, from| Run { args: args(field), from, options: vec![SKIP, CHECKPOINTS], ..Run::default() };
    // The third record of another user shows that those before it have arrived.
    let pay = async |job: &str, marker: &str| {
        let markers = format!("{}\n", PAYMENT.replace("ann", marker)).repeat(3);
        user.append("in", format!("{PAYMENT}\n{markers}")).await?;
        output_with(&user, job, &format!("{marker} 30")).await
    };
    user.append(
        "in",
        (0..300).flat_map(|number| [format!(r#"{{"user":"a{number}"}}"#), "\n".to_owned()]).collect::<String>(),
    )
    .await?;
    let job = user.run(bundle, run("first", None)).await?;
    pay(&job, "bob").await?;
    let (is_done, said) =
        user.command(&[&["upgrade", &job, &bundle.to_string_lossy(), "--"][..], &args("second")].concat()).await?;
    ensure!(is_done, "{said}");
    pay(&job, "cid").await?;
    let savepoint = user.stop(&job).await?;
    let next = user.run(bundle, run("third", Some(&savepoint))).await?;
    assert_eq!(pay(&next, "dan").await?, ["bob 30", "cid 30", "ann 30", "dan 30"]);
    user.cancel(&next).await
}

pub(super) async fn records_that_earlier_code_has_stored_are_not_skipped(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("listed").await?;
    let args = |field| vec!["--kind", "waiting", "--field", field];
    let run = |field, from| Run {
        args: args(field),
        from,
        options: vec![SKIP, CHECKPOINTS, ("restart-strategy.type", "none")],
        ..Run::default()
    };
    let two = format!("{PAYMENT}\n").repeat(2);
    user.append("in", format!("{PAYMENT}\n{}", format!("{two}{PAYMENT}").replace("ann", "bob"))).await?;
    let job = user.run(bundle, run("listed", None)).await?;
    output_with(&user, &job, "bob 30").await?;
    let savepoint = user.stop(&job).await?;
    let upgraded = user.run(bundle, run("listed", Some(&savepoint))).await?;
    user.wait_running(&upgraded).await?;
    let (is_done, said) = user
        .command(&[&["upgrade", &upgraded, &bundle.to_string_lossy(), "--"][..], &args("listed2")].concat())
        .await?;
    ensure!(is_done, "{said}");
    user.append("in", two).await?;
    for job in [upgraded, user.run(bundle, run("listed2", Some(&savepoint))).await?] {
        let failure = user.wait_failed(&job).await?;
        ensure!(failure.contains("version of the job stored"), "{failure}");
    }
    Ok(())
}

pub(super) async fn the_first_record_of_a_reduce_can_be_skipped_after_a_savepoint(
    hosted: &Hosted,
    bundle: &Path,
) -> Result<()> {
    let user = hosted.tenant("reduced").await?;
    let run = |from| Run {
        args: vec!["--kind", "waiting", "--field", "reduced"],
        from,
        options: vec![SKIP, CHECKPOINTS],
        ..Run::default()
    };
    let three = format!("{PAYMENT}\n").repeat(3);
    user.append("in", r#"{"user": "ann", "cents": "x", "rate": 1.0}"#).await?;
    user.append("in", three.replace("ann", "bob")).await?;
    let job = user.run(bundle, run(None)).await?;
    output_with(&user, &job, "bob 30").await?;
    let savepoint = user.stop(&job).await?;
    let next = user.run(bundle, run(Some(&savepoint))).await?;
    user.append("in", three).await?;
    output_with(&user, &next, "ann 30").await?;
    user.cancel(&next).await
}

pub(super) async fn a_window_that_would_lose_its_records_is_refused(hosted: &Hosted, bundle: &Path) -> Result<()> {
    let user = hosted.tenant("resized").await?;
    let args = |size, function| vec!["--kind", "open", "--size", size, "--function", function];
    user.append("in", PAYMENT).await?;
    let job =
        user.run(bundle, Run { args: args("1000", "fold"), options: vec![CHECKPOINTS], ..Run::default() }).await?;
    checkpoints::wait_for(&user, &job, |counts| counts.completed > 2).await?;
    for (args, words) in [
        (args("3000", "fold"), "size-1000"),
        (args("1000", "process"), "has folded the records"),
        (args("3", "count"), "of another kind"),
    ] {
        let (is_done, said) =
            user.command(&[&["upgrade", &job, &bundle.to_string_lossy(), "--"][..], &args].concat()).await?;
        ensure!(!is_done && said.contains(words), "{args:?}: {said}");
    }
    user.cancel(&job).await?;
    let job =
        user.run(bundle, Run { args: args("1000", "session"), options: vec![CHECKPOINTS], ..Run::default() }).await?;
    checkpoints::wait_for(&user, &job, |counts| counts.completed > 2).await?;
    let other_clock = args("-1000", "session");
    let (is_done, said) =
        user.command(&[&["upgrade", &job, &bundle.to_string_lossy(), "--"][..], &other_clock].concat()).await?;
    ensure!(!is_done && said.contains("processing-time"), "{said}");
    user.cancel(&job).await
}
