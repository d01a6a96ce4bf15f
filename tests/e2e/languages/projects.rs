//! Applications in languages other than Rust. Projects from `millrace new` work unchanged, failures show the language's
//! own errors, and the rows equal those of Rust even if a TaskManager is killed.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::process::{POLL, Process};
use millrace_tests::processes::Processes;
use millrace_tests::project::Project;
use millrace_tests::{python, repository, rows, wait};
use millrace_types::JobStatus;

use crate::cli::commands::{fails, succeeds};

/// Number of flights read: the whole year would not test more.
const FLIGHTS: usize = 20_000;

/// Time for a TaskManager to compile all components of the examples, including CPython, and to run them.
const COMPILED_WITHIN: Duration = Duration::from_secs(15 * 60);

/// The line on which the bugs fail. Other input passes, so that a project is built and compiled only once.
const BAD_LINE: &str = "eleven\n";

/// A language, and a bug to insert into the project that `millrace new` creates for it.
struct Language {
    name: &'static str,
    test: &'static [&'static str],
    module: &'static str,
    right: &'static str,
    wrong: &'static str,
    /// Strings that the job's failure message must contain.
    error: [&'static str; 2],
}

const JAVASCRIPT: Language = Language {
    name: "js",
    test: &["npm", "test"],
    module: "app.js",
    right: "line.toLowerCase()",
    wrong: "(line.length === 6 ? JSON.parse(line) : line).toLowerCase()",
    error: ["SyntaxError: unexpected token", "(app.js:"],
};

const TYPESCRIPT: Language = Language {
    name: "ts",
    test: &["npm", "test"],
    module: "src/app.ts",
    right: "line.toLowerCase()",
    wrong: "(line.length === 6 ? JSON.parse(line) : line).toLowerCase()",
    error: ["SyntaxError: unexpected token", "(src/app.ts:"],
};

const PYTHON: Language = Language {
    name: "python",
    test: &["python3", "-m", "unittest"],
    module: "app.py",
    right: "line.lower().split()",
    wrong: "(__import__('statistics').mode(line[:0]) if len(line) == 6 else line).lower().split()",
    error: ["StatisticsError: no mode for empty data", "File \"app.py\", line"],
};

const GO: Language = Language {
    name: "go",
    test: &["go", "test"],
    module: "main.go",
    right: "strings.ToLower(line)",
    wrong: "strings.ToLower(line)[9*strings.Count(line, \"v\"):]",
    error: ["slice bounds out of range", "main.go:"],
};

const C: Language = Language {
    name: "c",
    test: &["make", "test"],
    module: "app.c",
    right: "mr_as_integer(total) + 1",
    wrong: "mr_as_integer(total) + (word.length > 5 ? mr_as_integer(word) : 1)",
    error: ["expected a whole number", "\"eleven\""],
};

/// Returns a new project, which has passed its own test.
fn tested_project(folder: &Path, language: &str, test: &[&str]) -> Result<Project> {
    let project = Project::new(folder, language, &format!("words-{language}"))?;
    project.run(test)?;
    Ok(project)
}

/// Builds and runs a project. Returns the arguments that run it.
fn counts_words(project: &Project, cluster: &Cluster) -> Result<[String; 9]> {
    let bundle = project.build()?;
    std::fs::write(project.folder.join("in.txt"), "One two two\n")?;
    let address = cluster.address();
    let run = ["run", "-m", &address, &bundle.to_string_lossy(), "--", "--input", "in.txt", "--output", "out"];
    assert!(succeeds(&project.folder, &run)?.contains("finished"));
    assert_eq!(rows::sorted_rows(&project.folder.join("out"))?, ["one,1", "two,2"]);
    Ok(run.map(str::to_owned))
}

/// A new project counts words; with a bug, the failure shows the language's own error.
fn works_at_once(language: &Language) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let project = tested_project(folder.path(), language.name, language.test)?;
    let module = project.folder.join(language.module);
    let application = std::fs::read_to_string(&module)?;
    let faulty = application.replace(language.right, language.wrong);
    assert_ne!(application, faulty);
    std::fs::write(module, faulty)?;
    let run = counts_words(&project, &cluster)?;

    std::fs::write(project.folder.join("in.txt"), BAD_LINE)?;
    let error = fails(&project.folder, &run.each_ref().map(String::as_str))?;
    assert!(language.error.iter().all(|part| error.contains(part)), "{error}");
    Ok(())
}

#[test]
fn a_new_project_in_javascript_works_at_once() -> Result<()> {
    works_at_once(&JAVASCRIPT)
}

#[test]
fn a_new_project_in_typescript_works_at_once() -> Result<()> {
    works_at_once(&TYPESCRIPT)
}

#[test]
fn a_new_project_in_python_works_at_once() -> Result<()> {
    works_at_once(&PYTHON)
}

#[test]
fn a_new_project_in_go_works_at_once() -> Result<()> {
    works_at_once(&GO)
}

/// `sdk/java/test` checks the failure's message.
#[test]
fn a_new_project_in_java_works_at_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let project = tested_project(folder.path(), "java", &["mvn", "--batch-mode", "--quiet", "test"])?;
    counts_words(&project, &cluster).map(drop)
}

#[test]
fn a_new_project_in_c_works_at_once() -> Result<()> {
    works_at_once(&C)
}

/// An endless application whose rows show which code produced them.
const ENDLESS: &str = r#"#include <millrace.h>

static mr_value mark(mr_value number) { return mr_format("old %.*s", (int)number.length, number.json); }

void mr_application(const mr_args *args) {
  mr_connector numbers = {"datagen", MR_TEXT, mr_object(1, "rows-per-second", mr_integer(100))};
  mr_write(mr_map(mr_read(numbers), mark), mr_write_lines(mr_output_folder(args)));
}
"#;

#[tokio::test]
async fn a_saved_file_replaces_the_running_code() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let savepoints = format!("execution.checkpointing.savepoint-dir={}", folder.path().join("savepoints").display());
    let cluster = Cluster::start(folder.path(), &["-D", &savepoints])?;
    succeeds(folder.path(), &["new", "--lang", "c", "endless"])?;
    let project = folder.path().join("endless");
    let application = project.join("app.c");
    std::fs::write(&application, ENDLESS)?;
    let output = folder.path().join("rows");
    let address = cluster.address();
    let interval = "execution.checkpointing.interval=100 ms";
    let project = project.to_string_lossy();
    let arguments = ["dev", &project, "-m", &address, "-D", interval, "--", "--output", &output.to_string_lossy()];
    let environment = [("PYTHONPATH".to_owned(), python::packages()?.display().to_string())];
    let mut session = Process::start_in(folder.path(), "dev", &arguments.map(str::to_owned), &environment)?;
    let rows_of = async |code: &str| {
        let rows = if output.exists() { rows::sorted_rows(&output)? } else { Vec::new() };
        Ok(rows.iter().any(|row| row.starts_with(code)).then_some(()))
    };
    wait::until("rows of the first code", async || rows_of("old").await).await?;
    std::fs::write(&application, ENDLESS.replace("\"old", "\"new"))?;
    wait::until("rows of the new code", async || rows_of("new").await).await?;
    let jobs = cluster.client.jobs().await?.jobs;
    assert_eq!(jobs.len(), 1, "the job has gone on");
    std::fs::write(&application, ENDLESS.replace("mr_read(numbers)", "mr_map(mr_read(numbers), mark)"))?;
    wait::until("rows of a further step", async || rows_of("old \"old").await).await?;
    let running = cluster.client.jobs().await?.jobs.into_iter().find(|job| job.state == JobStatus::Running);
    session.terminate()?;
    cluster.wait_for(&running.context("a running job")?.jid, |job| job.state == JobStatus::Canceled).await?;
    Ok(())
}

/// An example with its input and expected rows.
struct Example {
    name: &'static str,
    input: PathBuf,
    rows: Vec<String>,
}

fn examples(folder: &Path) -> Result<Vec<Example>> {
    let flights = folder.join("flights.csv");
    let mut file = std::fs::File::create(&flights)?;
    for line in BufReader::new(std::fs::File::open(repository::data("flights.csv")?)?).lines().take(FLIGHTS + 1) {
        writeln!(file, "{}", line?)?;
    }
    let expected = |program: &str, input: &Path| {
        rows::sorted_output(&repository::root().join("tests/oracles/expected").join(program), &[input])
    };
    let hours = expected("flights_hourly.py", &flights)?;
    let names = ["flights-ts", "flights-py", "flights-go", "flights-java", "flights-c"];
    let mut examples: Vec<Example> =
        names.into_iter().map(|name| Example { name, input: flights.clone(), rows: hours.clone() }).collect();
    let text = repository::data("text/persuasion.txt")?;
    examples.push(Example { name: "polyglot", rows: expected("polyglot.py", &text)?, input: text });
    Ok(examples)
}

/// Starts all examples at the same time.
async fn start(
    cluster: &Processes,
    examples: &[Example],
    parallelism: u32,
    options: &[(&'static str, &'static str)],
) -> Result<Vec<String>> {
    let mut jobs = Vec::new();
    for Example { name, input, .. } in examples {
        let output = output(cluster, name, parallelism);
        let args = vec!["--input", input.to_str().context("a path")?, "--output", output.to_str().context("a path")?];
        let run = Run { args, parallelism, options: options.to_vec(), ..Run::default() };
        jobs.push(cluster.run(&repository::bundle(name)?, run).await?);
    }
    Ok(jobs)
}

fn output(cluster: &Processes, name: &str, parallelism: u32) -> PathBuf {
    cluster.folder().join(format!("{name}-{parallelism}"))
}

async fn are_exact(cluster: &Processes, examples: &[Example], parallelism: u32, jobs: &[String]) -> Result<()> {
    let deadline = Instant::now() + COMPILED_WITHIN;
    for (Example { name, rows, .. }, job) in examples.iter().zip(jobs) {
        while !cluster.client.status(job).await?.status.is_terminal() {
            ensure!(Instant::now() < deadline, "{name} does not end at parallelism {parallelism}");
            tokio::time::sleep(POLL).await;
        }
        cluster.wait_finished(job).await.with_context(|| format!("{name} at parallelism {parallelism}"))?;
        assert!(
            rows::sorted_rows(&output(cluster, name, parallelism))? == *rows,
            "{name} at parallelism {parallelism}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn rows_are_those_of_rust_though_a_task_manager_dies() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let examples = examples(folder.path())?;
    let mut cluster = Processes::start(folder.path(), 0, 20, &["--file-root", "/"]).await?;
    // The TaskManager crashes in the second round, the only one with checkpoints. By then it has compiled everything.
    cluster.add_task_manager_with(&["--crash-at", "acknowledged:16"])?;
    let jobs = start(&cluster, &examples, 1, &[]).await?;
    are_exact(&cluster, &examples, 1, &jobs).await?;
    let options = [
        ("execution.checkpointing.interval", "50 ms"),
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "3"),
        ("restart-strategy.fixed-delay.delay", "10 ms"),
    ];
    let jobs = start(&cluster, &examples, 4, &options).await?;
    let died = async || Ok((cluster.replace_dead_task_managers()? > 0).then_some(()));
    wait::until("the TaskManager to die", died).await?;
    are_exact(&cluster, &examples, 4, &jobs).await
}
