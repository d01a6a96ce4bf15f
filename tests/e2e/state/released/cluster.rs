//! A current cluster on the recorded data of a release.

use std::fs::{self, File};
use std::net::TcpListener;
use std::ops::Deref;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::clock::Clock;
use millrace_tests::process::Process;
use millrace_tests::user::User;
use millrace_tests::{repository, rows, wait};

/// Folder in which the releases ran: the output paths of their jobs contain it.
pub(super) const PLACE: &str = "/tmp/millrace-released";

/// Time between the end of the recorded cluster and the start of the current one.
const DOWNTIME_S: i64 = 5;

/// The recorded jobs whose input has no end.
const ENDLESS_JOBS: [&str; 3] = ["live", "upgraded", "declared"];

const ROWS_OF_THE_KILLED_JOB: u64 = 6_000;

pub(super) struct Upgraded {
    user: User,
    /// The origin of a webhook that may be set.
    pub(super) origin: String,
    _process: Process,
    _receiver: TcpListener,
    /// All tests on this machine share [`PLACE`]. This field is the last, so that it outlives the process.
    _lock: File,
}

impl Deref for Upgraded {
    type Target = User;

    fn deref(&self) -> &User {
        &self.user
    }
}

impl Upgraded {
    /// Starts a cluster on a release's data. Waits until the killed job has finished, and the protocol is the newest.
    pub(super) async fn start(release: &Path) -> Result<Self> {
        let lock = File::create(format!("{PLACE}.lock"))?;
        lock.lock()?;
        unpack(release)?;

        let receiver = TcpListener::bind("127.0.0.1:0")?;
        let origin = format!("http://{}", receiver.local_addr()?);
        let arguments = [
            "standalone".to_owned(),
            "--slots=12".to_owned(),
            "--listen=127.0.0.1:0".to_owned(),
            format!("--data-dir={PLACE}/cluster"),
            format!("--http-origin={origin}"),
            "-Dcluster.version.raise-delay=1s".to_owned(),
            // The key with which the releases have stored secrets.
            format!("-Dsecurity.secrets.key={}", "7".repeat(64)),
        ];
        let clock = clock_of_the_recording()?;
        let process = Process::start_in(Path::new(PLACE), "upgraded", &arguments, &clock.environment())?;
        let user = User::new(&process.announced("http://")?, "unused")?;
        let cluster = Self { user, origin, _process: process, _receiver: receiver, _lock: lock };

        cluster.finishes_the_killed_job().await?;
        cluster.switches_to_the_newest_protocol().await?;
        Ok(cluster)
    }

    async fn finishes_the_killed_job(&self) -> Result<()> {
        wait::until("the jobs of the killed cluster to end", async || {
            let mut jobs = self.client.jobs().await?.jobs;
            jobs.retain(|job| !ENDLESS_JOBS.contains(&job.name.as_str()));
            Ok((!jobs.is_empty() && jobs.iter().all(|job| job.state.is_terminal())).then_some(()))
        })
        .await?;
        all_are_tallied("killed", ROWS_OF_THE_KILLED_JOB)
    }

    async fn switches_to_the_newest_protocol(&self) -> Result<()> {
        wait::until("the newest protocol version", async || {
            let group = self.client.members().await?;
            Ok((group.cluster_version == group.newest_version).then_some(()))
        })
        .await
    }
}

/// Replaces the contents of [`PLACE`] with those of a release's archives.
fn unpack(release: &Path) -> Result<()> {
    if Path::new(PLACE).exists() {
        fs::remove_dir_all(PLACE)?;
    }
    fs::create_dir(PLACE)?;

    // Before 0.7, the first archive also has the savepoints.
    let archives = ["disk.tar.gz", "savepoints.tar.gz"].map(|name| release.join(name));
    for archive in archives.iter().filter(|archive| archive.exists()) {
        let status = Command::new("tar").args(["-C", PLACE, "-xzf"]).arg(archive).status()?;
        ensure!(status.success(), "{} cannot be unpacked", archive.display());
    }
    Ok(())
}

/// Returns a clock that is set to just after the recording, because streams and kept checkpoints expire after a week.
fn clock_of_the_recording() -> Result<Clock> {
    let mut clock = Clock::new(Path::new(PLACE))?;
    let killed_at_s = fs::metadata(output("killed"))?.mtime();
    let now_s = i64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_secs())?;
    clock.step(killed_at_s + DOWNTIME_S - now_s)?;
    Ok(clock)
}

/// Returns the output folder of a recorded job.
pub(super) fn output(name: &str) -> String {
    format!("{PLACE}/out/{name}")
}

/// Returns the source of a recorded job.
pub(super) fn program(name: &str) -> PathBuf {
    repository::root().join("tests/released/programs").join(name)
}

/// Returns the fields of a job's rows, in the order of their numbers. Checks that the numbers start at 0 and exist
/// once each, with their position in their class.
pub(super) fn tallied_rows(name: &str) -> Result<Vec<Vec<u64>>> {
    let mut found = Vec::new();
    for row in rows::sorted_rows(Path::new(&output(name)))? {
        found.push(row.split(',').map(str::parse).collect::<Result<Vec<u64>, _>>()?);
    }
    found.sort_unstable();

    for (number, fields) in (0..).zip(&found) {
        ensure!(fields.starts_with(&[number, number / 10 + 1]), "row {number} of {name} is {fields:?}");
    }
    Ok(found)
}

/// Checks that a job has tallied exactly this many numbers.
pub(super) fn all_are_tallied(name: &str, count: u64) -> Result<()> {
    let found = u64::try_from(tallied_rows(name)?.len())?;
    ensure!(found == count, "{name} has {found} rows of {count}");
    Ok(())
}
