//! `millrace deploy` and `millrace deployments`, with a program that counts the records of each key.

use anyhow::{Result, ensure};

use super::shell::Shell;

const JOB: &str = "counts probe.wasm --from stream:in --key k --to stream:out";

fn prints(shell: &Shell, command: &str, expected: &str) -> Result<()> {
    let printed = shell.run(&format!("millrace {command}"))?;
    ensure!(printed.contains(expected), "`{command}` lacks {expected:?}: {printed}");
    Ok(())
}

/// Posts a record, and checks that the job has counted this many in all.
fn counts_to(shell: &Shell, count: u32) -> Result<()> {
    shell.run("curl -sf --data-binary @sample $URL/streams/in")?;
    let output = shell.run(&format!("curl -sf \"$URL/streams/out?follow=true&limit={count}\""))?;
    ensure!(output.ends_with(&format!(":{count}}}\n")), "{output}");
    Ok(())
}

#[test]
fn a_named_job_keeps_its_state_through_every_command() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("sample", r#"{"k":"bad"}"#)?;
    prints(&shell, &format!("deployments test {JOB} --input sample -- count"), r#"{"k":"bad","n":1}"#)?;
    shell.fails(&format!("millrace deployments test {JOB} --input sample -- count-exit"), "the test failed")?;

    prints(&shell, &format!("deploy {JOB} -- count"), "counts: running, version 1")?;
    prints(&shell, &format!("deploy {JOB} -- count"), "version 1 (unchanged)")?;
    counts_to(&shell, 1)?;

    prints(&shell, &format!("deployments preview {JOB} -- echo"), r#"+ {"k":"bad"}"#)?;
    prints(&shell, &format!("deploy {JOB} --env 'NOTE=a b' -- count"), "version 2")?;
    prints(&shell, "deployments rollback counts", "version 3")?;
    prints(&shell, "deployments describe counts", "NOTE=a b")?;
    shell.run("millrace checkpoints counts")?;
    counts_to(&shell, 2)?;

    prints(&shell, "deployments pause counts", "counts: paused")?;
    prints(&shell, "deployments list", "paused")?;
    prints(&shell, "deployments resume counts", "counts: running")?;
    counts_to(&shell, 3)?;

    shell.fails(&format!("millrace deploy {JOB} -- count-exit"), "cannot handle")?;
    prints(&shell, "deployments logs counts --json", "failures")?;
    prints(&shell, "deployments remove counts", "savepoint-")?;
    prints(&shell, "deployments list", "No named jobs")
}
