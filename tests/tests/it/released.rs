//! Data that earlier releases left on disk (created by `tests/released/make`): their bundles run, jobs resume from
//! their savepoints and from a killed cluster, and every row exists exactly once.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::Process;
use millrace_tests::project::Project;
use millrace_tests::{repository, rows, wait};
use reqwest::Method;
use rustix::fs::{FlockOperation, flock};

/// Folder in which the releases ran: the output paths of their jobs contain it.
const PLACE: &str = "/tmp/millrace-released";

/// What a release has left.
struct Release {
    name: &'static str,
    /// Queries, and the end of their input: further than the release had read when it was stopped. Their expected rows
    /// are stored with the release's data, since they take minutes to compute.
    queries: [(&'static str, u64); 2],
    /// Whether it left a tenant, and savepoints of the programs in `tests/released/programs`.
    has_tenant_and_programs: bool,
}

const RELEASES: [Release; 2] = [
    Release { name: "23854bc", queries: [("q5", 2_000_000), ("q7", 6_000_000)], has_tenant_and_programs: false },
    Release { name: "96b15036", queries: [("q5", 6_000_000), ("q7", 6_000_000)], has_tenant_and_programs: true },
];

const EVENTS_PER_SECOND: u64 = 10_000;

/// The programs of other languages: the argument of `millrace new --lang`, and the source file.
const PROGRAMS: [(&str, &str); 2] = [("js", "app.js"), ("python", "app.py")];

/// Number of records that the jobs of `tally` count.
const TALLIED: u64 = 4_000;
const TALLIED_BY_THE_KILLED: u64 = 6_000;

/// Checks that each number exists once, with its position in its class.
fn all_are_tallied(output: &str, count: u64) -> Result<()> {
    let mut found = Vec::new();
    for row in rows::sorted_rows(Path::new(output))? {
        let fields: Vec<u64> = row.split(',').map(str::parse).collect::<Result<_, _>>()?;
        ensure!(fields.len() >= 2 && fields[1] == fields[0] / 10 + 1, "{output}: {row}");
        found.push(fields[0]);
    }
    found.sort_unstable();
    ensure!(found.iter().copied().eq(0..count), "{output} has {} rows of {count}", found.len());
    Ok(())
}

/// A current cluster on the data of a release.
struct Later {
    jobs: Jobs,
    release: PathBuf,
    _process: Process,
}

impl Later {
    fn start(release: &Path) -> Result<Self> {
        let place = Path::new(PLACE);
        if place.exists() {
            fs::remove_dir_all(place)?;
        }
        fs::create_dir(place)?;
        unpack(release, &[])?;
        let data = format!("{PLACE}/cluster");
        let arguments = ["standalone", "--slots", "4", "--listen", "127.0.0.1:0", "--data-dir", &data];
        let process = Process::start(place, "later", &arguments.map(str::to_owned))?;
        let jobs = Jobs::at(&process.announced("http://")?)?;
        Ok(Self { jobs, release: release.to_owned(), _process: process })
    }

    async fn runs(&self, bundle: &str, run: Run<'_>) -> Result<()> {
        let job = self.jobs.run(&self.release.join(format!("{bundle}.mrb")), run).await?;
        self.jobs.wait_finished(&job).await?;
        Ok(())
    }

    /// Checks that the jobs of the killed cluster resume and finish.
    async fn ends_what_was_killed(&self) -> Result<()> {
        wait::until("the jobs of the killed cluster to end", async || {
            let jobs = self.jobs.client.jobs().await?.jobs;
            Ok((!jobs.is_empty() && jobs.iter().all(|job| job.state.is_terminal())).then_some(()))
        })
        .await?;
        all_are_tallied(&format!("{PLACE}/out/killed"), TALLIED_BY_THE_KILLED)
    }

    async fn resumes_from_savepoints(&self, queries: [(&str, u64); 2]) -> Result<()> {
        let numbers = TALLIED.to_string();
        let output = format!("{PLACE}/out/tally");
        let from = savepoint("tally")?;
        let options = vec![("state.backend.type", "redb")];
        let args = vec!["--rows", &numbers, "--output", &output];
        self.runs("tally", Run { args, options, from: Some(&from), ..Run::default() }).await?;
        all_are_tallied(&output, TALLIED)?;
        for (query, records) in queries {
            let from = savepoint(query)?;
            let output = format!("{PLACE}/out/{query}");
            let events = records.to_string();
            let density = EVENTS_PER_SECOND.to_string();
            let mut args = vec!["--query", query, "--events", &events, "--events-per-second", &density];
            args.extend(["--output", &output]);
            self.runs("nexmark", Run { args, parallelism: 2, from: Some(&from), ..Run::default() }).await?;
            let expected = Expected::read(query, &self.release.join(format!("{query}.rows")))?;
            expected.compare(committed_rows(Path::new(&output))?)?;
        }
        Ok(())
    }

    async fn knows_the_tenant(&self) -> Result<()> {
        let (_, tenants) = self.jobs.client.raw(Method::GET, "/tenants", None).await?;
        ensure!(tenants.contains("\"acme\"") && tenants.contains("\"jobs\":7"), "{tenants}");
        Ok(())
    }

    /// Restores the savepoints of the programs with their old bundles, and with bundles of the current SDKs. The old
    /// bundle of Python is too large for the repository.
    async fn resumes_programs(&self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let mut bundles = vec![("js", self.release.join("js.mrb"))];
        for (language, source) in PROGRAMS {
            let project = Project::new(folder.path(), language, language)?;
            fs::copy(repository::root().join("tests/released/programs").join(source), project.folder.join(source))?;
            bundles.push((language, project.build()?));
        }
        for (language, bundle) in bundles {
            let output = format!("{PLACE}/out/{language}");
            fs::remove_dir_all(&output)?;
            unpack(&self.release, &[&format!("out/{language}")])?;
            let from = savepoint(language)?;
            let run = Run { args: vec!["--output", &output], from: Some(&from), ..Run::default() };
            let job = self.jobs.run(&bundle, run).await?;
            self.jobs.wait_finished(&job).await.with_context(|| bundle.display().to_string())?;
            all_are_tallied(&output, TALLIED)?;
        }
        Ok(())
    }

    async fn runs_bundles(&self) -> Result<()> {
        let text = repository::data("text/emma.txt")?;
        let flights = repository::data("flights.csv")?;
        let cases = [
            ("wordcount", "wordcount.py", &text),
            ("wordcount-js", "wordcount.py", &text),
            ("flights", "flights.py", &flights),
        ];
        for (bundle, program, input) in cases {
            let output = format!("{PLACE}/out/{bundle}");
            let args = vec!["--input", input.to_str().context("a path")?, "--output", &output];
            self.runs(bundle, Run { args, parallelism: 2, ..Run::default() }).await?;
            let expected = rows::sorted_output(&repository::root().join("tests/expected").join(program), &[input])?;
            ensure!(rows::sorted_rows(Path::new(&output))? == expected, "{bundle} gave other rows");
        }
        Ok(())
    }
}

/// Unpacks these paths of a release's disk, or all of it.
fn unpack(release: &Path, paths: &[&str]) -> Result<()> {
    let status =
        Command::new("tar").args(["-C", PLACE, "-xzf"]).arg(release.join("disk.tar.gz")).args(paths).status()?;
    ensure!(status.success(), "{} cannot be unpacked", release.display());
    Ok(())
}

/// Returns the savepoint with this name.
fn savepoint(name: &str) -> Result<String> {
    let entry = fs::read_dir(format!("{PLACE}/savepoints/{name}"))?.next().context("no savepoint")??;
    Ok(entry.path().to_string_lossy().into_owned())
}

#[tokio::test]
async fn what_a_release_left_goes_on() -> Result<()> {
    // All test runs on this machine share the folder.
    let lock = File::create(format!("{PLACE}.lock"))?;
    flock(&lock, FlockOperation::LockExclusive)?;
    let folder = repository::root().join("tests/released");
    let disks = fs::read_dir(&folder)?.flatten().filter(|entry| entry.path().join("disk.tar.gz").exists());
    ensure!(disks.count() == RELEASES.len(), "RELEASES has to list each release in {}", folder.display());
    for Release { name, queries, has_tenant_and_programs } in RELEASES {
        let later = Later::start(&folder.join(name)).context(name)?;
        later.ends_what_was_killed().await.context(name)?;
        later.resumes_from_savepoints(queries).await.context(name)?;
        later.runs_bundles().await.context(name)?;
        if has_tenant_and_programs {
            later.knows_the_tenant().await.context(name)?;
            later.resumes_programs().await.context(name)?;
        }
    }
    fs::remove_dir_all(PLACE)?;
    Ok(())
}
