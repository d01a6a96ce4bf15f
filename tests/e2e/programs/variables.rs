//! Variables and secrets reach a program through all changes of its job, and the secrets appear nowhere else.

use anyhow::Result;
use millrace_tests::repository;

use super::shell::Shell;

const STREAMS: &str = "--from stream:in --to stream:out";

/// Starts a cluster with the secrets `salt` and `key`, and builds `expand.wasm`.
fn start(cluster_arguments: &[&str]) -> Result<Shell> {
    let shell = Shell::start(cluster_arguments)?;
    let source = repository::root().join("tests/e2e/programs/expand.go");
    shell.run(&format!("GOOS=wasip1 GOARCH=wasm go build -trimpath -o expand.wasm '{}'", source.display()))?;

    shell.run("echo pepper-4711 | millrace secret set salt")?;
    shell.run(r"printf 'first-line-of-the-key\nsecond-line-of-it' | millrace secret set key")?;
    Ok(shell)
}

fn submit(shell: &Shell, arguments: &str) -> Result<String> {
    let job = shell.run(&format!("millrace run -d {arguments} | grep -oE '[0-9a-f]{{32}}'"))?;
    Ok(job.trim().to_owned())
}

/// Posts records, and returns the output record with this number, counted from 1.
fn exchange(shell: &Shell, records: &str, number: usize) -> Result<String> {
    shell.write("records", records)?;
    shell.run("curl -sf --data-binary @records $URL/streams/in")?;
    let line =
        shell.run(&format!("until curl -sf $URL/streams/out | sed -n {number}p | grep .; do sleep 0.1; done"))?;
    Ok(line.trim().to_owned())
}

#[test]
fn variables_and_secrets_survive_upgrades_and_a_kill() -> Result<()> {
    let mut shell = start(&[])?;
    let restarts = "-D restart-strategy.type=fixed-delay";
    let job = submit(&shell, &format!("{restarts} expand.wasm {STREAMS} --env KEY=a --env REGION=north -- x"))?;
    let upgrade = format!("millrace upgrade {job} expand.wasm");
    let record = "$KEY,$REGION,$1";
    assert_eq!(exchange(&shell, record, 1)?, "a,north,x");

    // The trial has the plain variables of each version.
    shell.fails(&format!("{upgrade} --env REGION=south"), "KEY is not set, in south")?;

    let warnings = shell.run(&format!("{upgrade} --env 'KEY=${{secret:salt}}' -- 's=${{secret:salt}}' 2>&1"))?;
    assert!(warnings.contains("a trial has no secrets") && warnings.contains("[s=]"), "{warnings}");
    let resolved = "pepper-4711,,s=pepper-4711";
    assert_eq!(exchange(&shell, record, 2)?, resolved);

    shell.kill_and_restart()?;
    assert_eq!(exchange(&shell, record, 3)?, resolved);

    // Another parallelism needs a new job.
    shell.run(&format!("{upgrade} --parallelism 2"))?;
    assert_eq!(exchange(&shell, record, 4)?, resolved);
    Ok(())
}

#[test]
fn a_changed_variable_of_a_declared_job_reaches_its_tasks() -> Result<()> {
    let shell = start(&[])?;
    for (value, number) in ["one", "two"].into_iter().zip(1..) {
        let args: Vec<_> = STREAMS.split(' ').collect();
        let job = format!("bundle = 'expand.wasm'\nargs = {args:?}\nenv.KEY = '{value}'");
        shell.write("jobs.toml", format!("owner = 'tests'\n[jobs.expand]\n{job}"))?;

        shell.run("millrace apply -f jobs.toml")?;
        assert_eq!(exchange(&shell, "$KEY", number)?, value);
    }
    Ok(())
}

#[test]
fn only_stored_secrets_are_accepted() -> Result<()> {
    let provided = tempfile::tempdir()?;
    std::fs::write(provided.path().join("broker"), "the operator's")?;
    let shell = start(&["-D", &format!("secrets.dir={}", provided.path().display())])?;

    for (arguments, expected) in [
        ("--env 'KEY=${secret:nope}'", "millrace secret set nope"),
        ("-- '${secret:nope}'", "millrace secret set nope"),
        ("-- '${secret:salt'", "closing brace"),
        ("--env 'KEY=${secret:broker}'", "only for connectors"),
    ] {
        shell.fails(&format!("millrace run -d expand.wasm {STREAMS} {arguments}"), expected)?;
    }
    Ok(())
}

#[test]
fn secrets_are_redacted_and_a_capture_has_only_plain_variables() -> Result<()> {
    let shell = start(&[])?;
    let environment = "--env REGION=north --env 'KEY=${secret:key}' -- 's=${secret:salt}'";
    let job = submit(&shell, &format!("-D execution.failed-records=skip expand.wasm {STREAMS} {environment}"))?;
    exchange(&shell, "good", 1)?;
    exchange(&shell, "bad pepper-4711\nbad $KEY $1\ngood", 2)?;

    shell.run(&format!("millrace capture {job} --no-component --output call.capture"))?;
    for (command, expected) in [
        (format!("millrace logs {job}"), "[secret]"),
        (format!("millrace failed {job} --json"), "[secret]"),
        (format!("curl -sf $URL/jobs/{job}/config"), r#""KEY":"${secret:key}""#),
        ("cat call.capture".to_owned(), r#""variables":{"REGION":"north"}"#),
    ] {
        let shown = shell.run(&command)?;
        assert!(
            shown.contains(expected) && !shown.contains("pepper") && !shown.contains("-line"),
            "{command}: {shown}"
        );
    }

    shell.fails("millrace replay call.capture --bundle expand.wasm", "KEY is not set, in north[s=]")
}

#[test]
fn skipped_records_do_not_let_a_broken_program_through_the_trial() -> Result<()> {
    let shell = Shell::start(&[])?;
    let job = submit(&shell, &format!("-D execution.failed-records=skip probe.wasm {STREAMS} --key k -- count-exit"))?;
    exchange(&shell, r#"{"k":"a"}"#, 1)?;
    exchange(&shell, "not JSON\n{\"k\":\"bad\"}\n{\"k\":\"b\"}", 2)?;

    shell.fails(&format!("millrace upgrade {job} probe.wasm -- upper"), "records that the old one accepts")?;
    let messages = shell.run(&format!("millrace upgrade {job} probe.wasm -- count-quit 2>&1"))?;
    assert!(!messages.contains("unverified"), "{messages}");
    Ok(())
}
