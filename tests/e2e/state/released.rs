//! Data that earlier releases left on disk (created by `tests/released/make`): their bundles run, jobs resume from
//! their savepoints and from a killed cluster, and every row exists exactly once.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::answer::Answer;
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::Process;
use millrace_tests::project::Project;
use millrace_tests::user::User;
use millrace_tests::{cases, repository, rows, wait};
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use rustix::fs::{FlockOperation, flock};
use serde_json::json;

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
    /// Whether it left a savepoint of `app.sql`, a stream, a file and a secret.
    has_sql_and_hosted_data: bool,
    /// Whether it left the materialized tables of `catalog.sql`.
    has_catalog: bool,
    /// Whether it left a savepoint of `tally.go`, a plain WASI program.
    has_wasi_program: bool,
    /// Whether it left a running and a paused deployment of `deployed.py`.
    has_deployments: bool,
}

const RELEASE_0_1: Release = Release {
    name: "23854bc",
    queries: [("q5", 2_000_000), ("q7", 6_000_000)],
    has_tenant_and_programs: false,
    has_sql_and_hosted_data: false,
    has_catalog: false,
    has_wasi_program: false,
    has_deployments: false,
};
const RELEASE_0_2: Release = Release {
    name: "96b15036",
    queries: [("q5", 6_000_000), ("q7", 6_000_000)],
    has_tenant_and_programs: true,
    has_sql_and_hosted_data: false,
    has_catalog: false,
    has_wasi_program: false,
    has_deployments: false,
};
const RELEASE_0_3: Release = Release { name: "f6bced36", has_sql_and_hosted_data: true, ..RELEASE_0_2 };
const RELEASE_0_4: Release = Release { name: "bd153a6f", has_catalog: true, ..RELEASE_0_3 };
const RELEASE_0_5: Release = Release { name: "e46feb06", has_wasi_program: true, ..RELEASE_0_4 };
const RELEASE_0_6: Release = Release { name: "cd998a53", has_deployments: true, ..RELEASE_0_5 };

const EVENTS_PER_SECOND: u64 = 10_000;

/// The programs of other languages: the argument of `millrace new --lang`, and the source file.
const PROGRAMS: [(&str, &str); 2] = [("js", "app.js"), ("python", "app.py")];

/// Number of records that the jobs of `tally` count.
const TALLIED: u64 = 4_000;
const TALLIED_BY_THE_KILLED: u64 = 6_000;
const TALLIED_BY_THE_WASI_PROGRAM: u64 = 500;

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
    /// The origin of a webhook that may be set.
    origin: String,
    _process: Process,
    _receiver: TcpListener,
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
        let receiver = TcpListener::bind("127.0.0.1:0")?;
        let origin = format!("http://{}", receiver.local_addr()?);
        // The key with which the releases have stored secrets.
        let key = format!("security.secrets.key={}", "7".repeat(64));
        let mut arguments = arguments.map(str::to_owned).to_vec();
        arguments.extend(["--http-origin", &origin, "-D", &key].map(str::to_owned));
        let process = Process::start(place, "later", &arguments)?;
        let jobs = Jobs::at(&process.announced("http://")?)?;
        Ok(Self { jobs, release: release.to_owned(), origin, _process: process, _receiver: receiver })
    }

    async fn runs(&self, bundle: &str, run: Run<'_>) -> Result<()> {
        let job = self.jobs.run(&self.release.join(format!("{bundle}.mrb")), run).await?;
        self.jobs.wait_finished(&job).await?;
        Ok(())
    }

    /// Checks that the jobs of the killed cluster resume and finish.
    async fn ends_what_was_killed(&self) -> Result<()> {
        wait::until("the jobs of the killed cluster to end", async || {
            let mut jobs = self.jobs.client.jobs().await?.jobs;
            // The deployment has no end.
            jobs.retain(|job| job.name != "live");
            Ok((!jobs.is_empty() && jobs.iter().all(|job| job.state.is_terminal())).then_some(()))
        })
        .await?;
        all_are_tallied(&format!("{PLACE}/out/killed"), TALLIED_BY_THE_KILLED)
    }

    async fn resumes_from_savepoints(&self, queries: [(&str, u64); 2]) -> Result<()> {
        let numbers = TALLIED.to_string();
        let output = format!("{PLACE}/out/tally");
        let from = savepoint("tally")?;
        // The name that the users of these releases have in their scripts.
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

    /// The cluster keeps the release's protocol for `cluster.version.raise-delay`, and rejects newer features meanwhile.
    async fn switches_to_the_newest_protocol(&self) -> Result<()> {
        wait::until("the newest protocol version", async || {
            let group = self.jobs.client.members().await?;
            Ok((group.cluster_version == group.newest_version).then_some(()))
        })
        .await
    }

    async fn knows_the_tenant(&self) -> Result<()> {
        let (_, tenants) = self.jobs.client.raw(Method::GET, "/tenants", None).await?;
        ensure!(tenants.contains("\"acme\"") && tenants.contains("\"jobs\":7"), "{tenants}");
        Ok(())
    }

    /// Restores the savepoints of the programs with their old bundles, and with bundles of the current SDKs. Old
    /// bundles above 1 MB are not in the repository: from 0.3 to 0.5 all of them, and before that those of Python.
    async fn resumes_programs(&self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let mut bundles = vec![("js", self.release.join("js.mrb")), ("python", self.release.join("python.mrb"))];
        bundles.retain(|(_, bundle)| bundle.exists());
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

    /// Restores the savepoint of a query with each kind of state, with a bundle of the current SQL runtime.
    async fn resumes_sql(&self) -> Result<()> {
        let (folder, programs) = (tempfile::tempdir()?, repository::root().join("tests/released/programs"));
        let project = Project::new(folder.path(), "sql", "app")?;
        fs::copy(programs.join("app.sql"), project.folder.join("query.sql"))?;
        let (output, from) = (format!("{PLACE}/out/sql"), savepoint("sql")?);
        let run = Run { args: vec!["--output", &output], from: Some(&from), ..Run::default() };
        let job = self.jobs.run(&project.build()?, run).await?;
        self.jobs.wait_finished(&job).await?;
        let expected = fs::read_to_string(self.release.join("sql.rows"))?;
        let mut expected: Vec<&str> = expected.lines().collect();
        expected.sort_unstable();
        let found = rows::sorted_output(&programs.join("final.py"), &[Path::new(&output)])?;
        ensure!(found == expected, "the query gave other rows");
        Ok(())
    }

    async fn has_the_stream_the_file_and_the_secret(&self) -> Result<()> {
        let user = User::new(&self.jobs.address(), "unused")?;
        let numbers: Vec<String> = (1..=1_000).map(|number: u32| number.to_string()).collect();
        ensure!(user.get("/files/in/numbers.txt").await?.lines()? == numbers, "the file has other lines");
        // The records expire a week after the release wrote them, but their numbers are never used again.
        ensure!(user.stream("numbers").await?.context("the stream is gone")?.next == 1_000);
        // Setting a webhook decrypts its secret.
        let webhook = json!({ "url": self.origin, "secret": "password" });
        user.json(Method::PUT, "/alerts/webhook", webhook).await?.ok().map(drop)
    }

    /// Reads the stored tables, and resumes them on the current SQL runtime. The release's own runtime is too large for
    /// the repository, so the job that was running on it has failed.
    async fn resumes_materialized_tables(&self) -> Result<()> {
        let user = User::new(&self.jobs.address(), "unused")?;
        user.append("orders", r#"{"item": "i0", "amount": 1000}"#).await?;

        for (table, column, stored) in [("totals", "total", 5_050), ("large_orders", "amount", 955)] {
            ensure!(sum(&user, table, column).await? == stored, "{table} has other rows");

            let statement = format!("USE CATALOG millrace; ALTER MATERIALIZED TABLE {table} RESUME;");
            user.json(Method::POST, "/sql/run", json!({ "statement": statement })).await?.ok()?;
            let has_new_order = async || Ok((sum(&user, table, column).await? == stored + 1_000).then_some(()));
            wait::until(&format!("the new order in {table}"), has_new_order).await?;
        }
        Ok(())
    }

    /// Restores the savepoint of `tally.go`, and gives it as many records again. The release's module is too large for
    /// the repository, so this compiles the same source.
    async fn resumes_wasi_program(&self) -> Result<()> {
        let module = Path::new(PLACE).join("tally.wasm");
        let status = Command::new("go")
            .envs([("GOOS", "wasip1"), ("GOARCH", "wasm")])
            .args(["build", "-trimpath", "-o"])
            .arg(&module)
            .arg(repository::root().join("tests/released/programs/tally.go"))
            .status()?;
        ensure!(status.success(), "tally.go does not compile");

        let total = 2 * TALLIED_BY_THE_WASI_PROGRAM;
        let records: Vec<String> =
            (TALLIED_BY_THE_WASI_PROGRAM..total).map(|n| json!({ "class": n % 10, "n": n }).to_string()).collect();
        User::new(&self.jobs.address(), "unused")?.append("classes", records.join("\n")).await?;

        let (output, from) = (format!("{PLACE}/out/program"), savepoint("program")?);
        let args = vec!["--from", "stream:classes", "--key", "class", "--to", &output];
        self.jobs.run(&module, Run { args, from: Some(&from), ..Run::default() }).await?;

        let row_count = usize::try_from(total)?;
        let has_all_rows = async || Ok((rows::sorted_rows(Path::new(&output))?.len() >= row_count).then_some(()));
        wait::until("the rows of the WASI program", has_all_rows).await?;
        all_are_tallied(&output, total)
    }

    /// Deploys the source again, and checks that it continues with its state. The release's own runtime is too large for the
    /// repository, so the deployment gets the current one.
    async fn resumes_deployment(&self) -> Result<()> {
        let user = User::new(&self.jobs.address(), "unused")?;
        let paused = user.get("/deployments/held").await?.ok()?;
        ensure!(paused["status"] == "paused" && paused["savepoint"].is_string(), "{paused}");

        // Without its runtime, the running version could not be rolled back to.
        user.post("/deployments/live/pause", "").await?.ok()?;
        let source = fs::read(repository::root().join("tests/released/programs/deployed.py"))?;
        let form = Form::new()
            .part("code", Part::bytes(source).file_name("deployed.py"))
            .text("args", "--output live")
            .text("env", "LABEL=c")
            .text("env", "PASSWORD=${secret:password}");
        let change = Answer::to(user.request(Method::POST, "/deployments/live").multipart(form)).await?.ok()?;
        ensure!(change["version"] == 3, "{change}");

        user.append("visits", r#"{"page": "home"}"#).await?;
        let third_visit =
            async || Ok(user.get("/streams/live").await?.lines()?.pop().filter(|row| row.starts_with('c')));
        ensure!(wait::until("the third visit", third_visit).await? == "c3/11");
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
            let expected =
                rows::sorted_output(&repository::root().join("tests/oracles/expected").join(program), &[input])?;
            ensure!(rows::sorted_rows(Path::new(&output))? == expected, "{bundle} gave other rows");
        }
        Ok(())
    }
}

async fn sum(user: &User, table: &str, column: &str) -> Result<u64> {
    let mut sum = 0;
    for line in user.get(&format!("/tables/{table}")).await?.lines()? {
        let row: serde_json::Value = serde_json::from_str(&line)?;
        sum += row[column].as_u64().context("a number")?;
    }
    Ok(sum)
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

/// Runs checks on a cluster that has opened the data of a release.
async fn with_cluster(release: &Release, check: impl AsyncFnOnce(&Later) -> Result<()>) -> Result<()> {
    // All tests on this machine share the directory.
    let lock = File::create(format!("{PLACE}.lock"))?;
    flock(&lock, FlockOperation::LockExclusive)?;

    let later = Later::start(&repository::root().join("tests/released").join(release.name))?;
    later.ends_what_was_killed().await?;
    check(&later).await?;

    drop(later);
    Ok(fs::remove_dir_all(PLACE)?)
}

async fn opens_stored_data(release: Release) -> Result<()> {
    let check = async |later: &Later| {
        later.resumes_from_savepoints(release.queries).await?;
        later.switches_to_the_newest_protocol().await?;
        if release.has_tenant_and_programs {
            later.knows_the_tenant().await?;
            later.resumes_programs().await?;
        }
        if release.has_sql_and_hosted_data {
            later.resumes_sql().await?;
            later.has_the_stream_the_file_and_the_secret().await?;
        }
        if release.has_catalog {
            later.resumes_materialized_tables().await?;
        }
        if release.has_wasi_program {
            later.resumes_wasi_program().await?;
        }
        if release.has_deployments {
            later.resumes_deployment().await?;
        }
        Ok(())
    };
    with_cluster(&release, check).await
}

async fn runs_example_bundles(release: Release) -> Result<()> {
    with_cluster(&release, Later::runs_bundles).await
}

cases!(stored_data_opens, opens_stored_data:
    of_0_1 = RELEASE_0_1, of_0_2 = RELEASE_0_2, of_0_3 = RELEASE_0_3, of_0_4 = RELEASE_0_4, of_0_5 = RELEASE_0_5,
    of_0_6 = RELEASE_0_6);
cases!(example_bundles_run, runs_example_bundles:
    of_0_1 = RELEASE_0_1, of_0_2 = RELEASE_0_2, of_0_3 = RELEASE_0_3, of_0_4 = RELEASE_0_4, of_0_5 = RELEASE_0_5,
    of_0_6 = RELEASE_0_6);

#[test]
fn each_release_has_a_test() -> Result<()> {
    let tested =
        [RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6].map(|release| release.name);
    for entry in fs::read_dir(repository::root().join("tests/released"))? {
        let folder = entry?.path();
        let is_tested = tested.iter().any(|name| folder.ends_with(name));
        ensure!(is_tested || !folder.join("disk.tar.gz").exists(), "{} needs a test", folder.display());
    }
    Ok(())
}
