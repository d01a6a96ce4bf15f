//! Follows the pages of the manual that walk through a task: saves their files, runs their commands in one shell, and
//! compares what these print.

use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_test_servers::free_port;
use millrace_tests::repository;

/// Ends a tutorial that waits for a result in vain. It may compile CPython or a Rust project's dependencies.
const TIMEOUT: &str = "15m";

/// Stops at the first failed command, and leaves no cluster running.
const PRELUDE: &str = "set -eo pipefail\ntrap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT\n";

/// Returns a page as a script, and the output that it promises.
fn script(page: &str, language: &str) -> Result<(String, Vec<String>)> {
    let page = std::fs::read_to_string(repository::root().join("docs").join(page))?;
    let mut script = PRELUDE.to_owned();
    let (mut promised, mut is_followed) = (Vec::new(), true);
    let parts: Vec<_> = page.split("```").collect();
    for pair in parts.chunks_exact(2) {
        if let Some(heading) = pair[0].lines().rfind(|line| line.starts_with('#')) {
            is_followed = heading.strip_prefix("### In ").is_none_or(|named| named == language);
        }
        match pair[1].split_once('\n').context("a block of code")? {
            _ if !is_followed => {}
            ("sh", commands) => script.push_str(commands),
            // These need servers that a test does not have.
            ("console", _) => {}
            ("text", output) => promised.push(output.to_owned()),
            (_, source) => {
                let file = pair[0].rsplit('`').nth(1).context("the name of a file")?;
                write!(script, "cat >{file} <<'END'\n{source}END\n")?;
            }
        }
    }
    Ok((script, promised))
}

async fn follow(language: &str) -> Result<()> {
    let (script, promised) = script("start/tutorial.md", language)?;
    let script = script
        .replace("localhost:8081", "$MILLRACE_JOBMANAGER")
        // With the examples' versions, the dependencies are on this machine and compiled once.
        .replace("cargo add", &format!("cp '{}/guest-examples/Cargo.lock' .\ncargo add", repository::root().display()));
    assert_eq!(promised.len(), 4);
    run(script, &promised, language).await
}

/// A script reaches its next command sooner than a reader, so it has to wait for a cluster that it starts.
fn wait_after_standalone(script: &str) -> String {
    let mut waiting = String::new();
    for line in script.split_inclusive('\n') {
        waiting.push_str(line);
        if line.starts_with("millrace standalone") {
            waiting.push_str("until millrace list >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done\n");
        }
    }
    waiting
}

async fn run(script: String, promised: &[String], name: &str) -> Result<()> {
    let script = wait_after_standalone(&script);
    let folder = repository::fixed_folder(&format!("tutorial-{name}"))?;
    let port = free_port()?;
    let mut shell = Command::new("timeout");
    shell
        .args([TIMEOUT, "bash", "-c", &script])
        .current_dir(folder)
        .env("PATH", format!("{}:{}", repository::programs()?.display(), std::env::var("PATH")?))
        .env("CARGO_TARGET_DIR", repository::root().join("target/new-project"))
        // `millrace replay` uses this cache, and would otherwise compile the Python interpreter a second time.
        .env("MILLRACE_TASKMANAGER_SANDBOX_COMPILE_CACHE", repository::cache()?.join("compiled"))
        .env("MILLRACE_REST_PORT", port.to_string())
        .env("MILLRACE_JOBMANAGER", format!("127.0.0.1:{port}"))
        .env("MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER", repository::root().join("tests/support/compile-once"));
    let output = tokio::task::spawn_blocking(move || shell.output()).await??;
    let (printed, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{}\n{printed}\n{errors}", output.status);
    promised.iter().try_fold(&*printed, |rest, text| {
        Ok::<_, anyhow::Error>(rest.split_once(text).with_context(|| format!("{text:?} is missing in {printed}"))?.1)
    })?;
    Ok(())
}

#[tokio::test]
async fn the_tutorial_works_in_python() -> Result<()> {
    follow("Python").await
}

#[tokio::test]
async fn the_tutorial_works_in_rust() -> Result<()> {
    follow("Rust").await
}

#[tokio::test]
async fn a_restarting_job_is_captured_tested_repaired_and_upgraded() -> Result<()> {
    let (script, promised) = script("write/repairing-a-job.md", "Python")?;
    assert_eq!(promised.len(), 5);
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "repair").await
}

#[tokio::test]
async fn the_timer_guide_works() -> Result<()> {
    let (script, promised) = script("write/timers.md", "Python")?;
    assert_eq!(promised.len(), 1);
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "timers").await
}

#[tokio::test]
async fn the_guide_to_slow_calls_tests_its_job_with_prepared_answers() -> Result<()> {
    let (script, promised) = script("write/slow-calls.md", "Python")?;
    assert_eq!(promised.len(), 1);
    run(
        format!(
            "millrace runtimes build python\nmillrace standalone --http-origin https://models.example.com &\n{script}"
        ),
        &promised,
        "slow-calls",
    )
    .await
}

#[tokio::test]
async fn the_guide_to_keyed_state_works() -> Result<()> {
    let (script, promised) = script("write/state.md", "Python")?;
    assert_eq!(promised.len(), 1);

    let script = format!("millrace runtimes build python\nmillrace standalone &\n{script}");
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "keyed-state").await
}

#[tokio::test]
async fn the_guide_to_answers_works() -> Result<()> {
    let (script, promised) = script("connect/answers.md", "Python")?;
    assert_eq!(promised.len(), 3);

    let script = format!("millrace runtimes build python\nmillrace standalone &\n{script}");
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "answers").await
}

#[tokio::test]
async fn the_guide_to_receiving_webhooks_checks_a_signature() -> Result<()> {
    let (script, promised) = script("connect/receiving-webhooks.md", "Python")?;
    assert_eq!(promised.len(), 2);

    let script = format!("millrace runtimes build python\nmillrace standalone &\n{script}");
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "receiving-webhooks").await
}

async fn follow_guide_to_source_files(language: &str) -> Result<()> {
    let (script, promised) = script("write/source.md", language)?;
    assert_eq!(promised.len(), 2);

    let runtime = language.to_lowercase();
    let script = format!("millrace runtimes build {runtime}\nmillrace standalone &\n{script}");
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, &format!("source-{runtime}")).await
}

#[tokio::test]
async fn the_guide_to_source_files_works_in_javascript() -> Result<()> {
    follow_guide_to_source_files("JavaScript").await
}

#[tokio::test]
async fn the_guide_to_source_files_works_in_python() -> Result<()> {
    follow_guide_to_source_files("Python").await
}

#[tokio::test]
async fn the_hosting_guide_works() -> Result<()> {
    let (script, promised) = script("operate/hosting.md", "JavaScript")?;
    assert!(!promised.is_empty());

    let script = format!("millrace runtimes build javascript\n{script}");
    run(script.replace("localhost:8081", "$MILLRACE_JOBMANAGER"), &promised, "hosting").await
}

/// Installs the binary as `just install` does, and runs everything that follows the build commands.
#[tokio::test]
async fn the_readme_works_from_top_to_bottom() -> Result<()> {
    let root = repository::root();
    let readme = std::fs::read_to_string(root.join("README.md"))?;
    let (introduction, _) = readme.split_once("## Get started").context("the first example")?;
    let (_, rest) = readme.split_once("## Start a cluster").context("the cluster")?;
    let (cluster, others) = rest.split_once("\n## ").context("the other examples")?;
    let examples = [cluster, introduction, others].concat();

    let mut script = PRELUDE.to_owned();
    writeln!(script, "export MILLRACE_INSTALL_DIR=$PWD/bin PATH=$PWD/bin:$PATH")?;
    writeln!(script, "'{}/scripts/install' '{}'", root.display(), repository::millrace()?.display())?;
    writeln!(script, "millrace runtimes build python")?;

    let mut promised = Vec::new();
    for block in examples.split("```").skip(1).step_by(2) {
        match block.split_once('\n').context("a block of code")? {
            ("sh", commands) => script.push_str(commands),
            ("text", output) => promised.push(output.to_owned()),
            ("python", source) => write!(script, "cat >app.py <<'END'\n{source}END\n")?,
            // A test of `millrace new` compares the Rust code with its template.
            _ => {}
        }
    }
    assert_eq!(promised.len(), 4);

    // Use the test's port and directory, and pinned crates.
    let script = script
        .replace("localhost:8081", "$MILLRACE_JOBMANAGER")
        .replace("$(mktemp -d)", ".")
        .replace("cd words-rs", &format!("cd words-rs && cp '{}/guest-examples/Cargo.lock' .", root.display()));
    run(script, &promised, "readme").await
}
