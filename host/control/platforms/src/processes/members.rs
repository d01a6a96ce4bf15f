//! The group's JobManagers on this machine: the leader restarts those that have died.
//!
//! Each JobManager writes a note of how it was started into a shared folder, and holds a lock on it for as long as it
//! lives.
//!
//! Invariants:
//! - A member is restarted only if it belongs to the group, is unreachable, and its note has been there without a lock
//!   for [`DEAD_FOR`]. A process that ends on request removes its note first.
//! - Two processes never act as the same member: the first locks the member's metadata file, and the second exits.
//! - A leader starts a member that keeps dying at most [`STARTS_MAX`] times, with pauses in between.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use millrace_jobmanager::Supervisor;
use millrace_metadata::{GroupStatus, MemberId, MetadataHandle};
use serde::{Deserialize, Serialize};

use super::folders::trim;
use super::spawner::OPTIONS_PREFIX;

/// The folder of the notes, below the folder of all processes.
const FOLDER: &str = "jobmanagers";

/// How often the leader checks the members.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// How long a member must be dead before the leader restarts it. The delay lets external supervisors act first.
const DEAD_FOR: Duration = Duration::from_secs(3);

/// Maximum number of restarts of a member that does not stay alive.
const STARTS_MAX: u32 = 5;

/// The pause after the first restart; it doubles after each further one.
const PAUSE_MIN: Duration = Duration::from_secs(5);

/// A member that is reachable for this long counts as stable: its restarts are forgotten.
const STABLE_AFTER: Duration = Duration::from_secs(60);

/// Maximum size of a note, in bytes.
const NOTE_BYTES_MAX: u64 = 1024 * 1024;

/// How a JobManager was started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Launch {
    program: PathBuf,
    arguments: Vec<String>,
    folder: PathBuf,
    /// Its options from the environment.
    options: BTreeMap<String, String>,
}

impl Launch {
    fn of_this_process() -> io::Result<Self> {
        let text = |text: std::ffi::OsString| {
            text.into_string().map_err(|text| io::Error::other(format!("{} is not UTF-8", text.display())))
        };
        let mut options = BTreeMap::new();
        for (name, value) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(OPTIONS_PREFIX) {
                options.insert(text(name)?, text(value)?);
            }
        }
        Ok(Self {
            program: std::env::current_exe()?,
            arguments: std::env::args_os().skip(1).map(text).collect::<io::Result<_>>()?,
            folder: std::env::current_dir()?,
            options,
        })
    }
}

/// The note of a running JobManager. Dropping this value leaves the file in place, just as a crash does.
#[derive(Debug)]
pub struct MemberNote {
    path: PathBuf,
    /// The system releases the lock when the process ends for any reason.
    _locked: File,
}

impl MemberNote {
    /// Removes the note, since this process ends on request and must not be restarted.
    ///
    /// # Errors
    /// If the note cannot be removed.
    pub fn remove(self) -> io::Result<()> {
        fs::remove_file(&self.path)
    }
}

/// Restarts the JobManagers of this machine.
#[derive(Debug)]
pub struct MemberSupervisor {
    folder: PathBuf,
}

impl MemberSupervisor {
    /// Opens the notes, which are below a folder that the group's JobManagers on this machine share.
    ///
    /// # Errors
    /// If the folder cannot be created.
    pub fn open(folder: &Path) -> io::Result<Self> {
        let folder = folder.join(FOLDER);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        Ok(Self { folder })
    }

    /// Writes a note of how this process was started. The process must already have the member's metadata open.
    ///
    /// # Errors
    /// If the note cannot be written, or an argument is not UTF-8.
    pub fn note_this_process(&self, member: MemberId) -> io::Result<MemberNote> {
        self.note(member, &Launch::of_this_process()?)
    }

    fn note(&self, member: MemberId, launch: &Launch) -> io::Result<MemberNote> {
        let path = self.note_of(member);
        // The note may contain secrets.
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
        let mut file = file?;
        // A leader that reads the note locks it only for a moment.
        file.lock()?;
        file.set_len(0)?;
        file.write_all(&serde_json::to_vec(launch)?)?;
        Ok(MemberNote { path, _locked: file })
    }

    fn note_of(&self, member: MemberId) -> PathBuf {
        self.folder.join(format!("{member}.json"))
    }

    fn log_of(&self, member: MemberId) -> PathBuf {
        self.folder.join(format!("{member}.log"))
    }

    /// Returns how a dead member was started. `None` if the member is alive, ended on request, or never ran on this
    /// machine.
    fn left_by(&self, member: MemberId) -> io::Result<Option<Launch>> {
        let mut file = match File::open(self.note_of(member)) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        match file.try_lock_shared() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        let mut text = Vec::new();
        file.rewind()?;
        file.take(NOTE_BYTES_MAX).read_to_end(&mut text)?;
        Ok(Some(serde_json::from_slice(&text)?))
    }

    /// Starts a member's process, and a thread that waits for its end.
    fn start(&self, member: MemberId, launch: &Launch) -> io::Result<u32> {
        let log = OpenOptions::new().create(true).append(true).mode(0o600).open(self.log_of(member))?;
        let mut command = Command::new(&launch.program);
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(OPTIONS_PREFIX) {
                command.env_remove(&name);
            }
        }
        command.args(&launch.arguments).envs(&launch.options).current_dir(&launch.folder);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).process_group(0);
        let mut child = command.spawn()?;
        let pid = child.id();
        let waiting = move || match child.wait() {
            Ok(status) => tracing::warn!(member, pid, %status, "a JobManager that was started here has ended"),
            Err(error) => tracing::warn!(member, pid, %error, "lost track of a JobManager that was started here"),
        };
        std::thread::Builder::new().name(format!("jobmanager-{member}")).spawn(waiting)?;
        Ok(pid)
    }

    fn look(&self, status: &GroupStatus, watched: &mut BTreeMap<MemberId, Watched>, now: Instant) {
        watched.retain(|id, _| status.members.iter().any(|member| member.id == *id));
        for member in status.members.iter().filter(|member| member.id != status.member) {
            let id = member.id;
            let known = watched.entry(member.id).or_default();
            trim(&self.log_of(id), &self.folder.join(format!("{id}.log.1")));
            if member.reachable != Some(false) {
                known.is_reached(now);
                continue;
            }
            match self.left_by(id) {
                Ok(Some(launch)) if known.is_due(now) => match self.start(id, &launch) {
                    Ok(pid) => {
                        tracing::warn!(member = id, pid, "a JobManager on this machine died; starting a replacement")
                    }
                    Err(error) => {
                        tracing::error!(member = id, %error, "a JobManager that died cannot be restarted")
                    }
                },
                Ok(Some(_)) => known.warn_once(id),
                Ok(None) => known.dead_since = None,
                Err(error) => tracing::warn!(member = id, %error, "the process record of a JobManager cannot be read"),
            }
        }
    }
}

#[async_trait]
impl Supervisor for MemberSupervisor {
    async fn run(self: Arc<Self>, metadata: MetadataHandle) {
        let mut watched = BTreeMap::<MemberId, Watched>::new();
        loop {
            let supervisor = Arc::clone(&self);
            let status = metadata.status();
            let looked = tokio::task::spawn_blocking(move || {
                supervisor.look(&status, &mut watched, Instant::now());
                watched
            });
            let Ok(seen) = looked.await else { return };
            watched = seen;
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }
}

/// The leader's observations of another member.
#[derive(Debug, Default)]
struct Watched {
    reached_since: Option<Instant>,
    dead_since: Option<Instant>,
    starts: u32,
    next_start: Option<Instant>,
    warned: bool,
}

impl Watched {
    fn is_reached(&mut self, now: Instant) {
        self.dead_since = None;
        if now.duration_since(*self.reached_since.get_or_insert(now)) >= STABLE_AFTER {
            *self = Self { reached_since: self.reached_since, ..Self::default() };
        }
    }

    /// Returns whether to start the member now, and if so counts the start.
    fn is_due(&mut self, now: Instant) -> bool {
        self.reached_since = None;
        let dead_since = *self.dead_since.get_or_insert(now);
        let waits = now.duration_since(dead_since) < DEAD_FOR || self.next_start.is_some_and(|at| now < at);
        if waits || self.starts >= STARTS_MAX {
            return false;
        }
        self.next_start = Some(now + PAUSE_MIN * 2_u32.pow(self.starts));
        self.starts += 1;
        true
    }

    /// Logs once that no further restarts are tried.
    fn warn_once(&mut self, member: MemberId) {
        if self.starts >= STARTS_MAX && !std::mem::replace(&mut self.warned, true) {
            tracing::error!(
                member,
                "a JobManager died {STARTS_MAX} times and will not be restarted: see its log, and start it manually \
                 or remove it with `millrace cluster remove {member}`"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn launch() -> Launch {
        Launch {
            program: "/usr/bin/millrace".into(),
            arguments: vec!["jobmanager".to_owned(), "--id".to_owned(), "2".to_owned()],
            folder: "/".into(),
            options: BTreeMap::from([("MILLRACE_DATA_DIR".to_owned(), "x".to_owned())]),
        }
    }

    #[test]
    fn a_note_is_read_when_its_writer_has_died_and_not_before() {
        let place = tempfile::tempdir().unwrap();
        let supervisor = MemberSupervisor::open(place.path()).unwrap();
        assert_eq!(supervisor.left_by(2).unwrap(), None);
        let note = supervisor.note(2, &launch()).unwrap();
        assert_eq!(supervisor.left_by(2).unwrap(), None, "it lives");
        drop(note);
        assert_eq!(supervisor.left_by(2).unwrap(), Some(launch()));
        let again = Launch { arguments: Vec::new(), ..launch() };
        let note = supervisor.note(2, &again).unwrap();
        note.remove().unwrap();
        assert_eq!(supervisor.left_by(2).unwrap(), None, "it ended as it was told to");
        drop(supervisor.note(2, &again).unwrap());
        assert_eq!(supervisor.left_by(2).unwrap(), Some(again), "a shorter note leaves nothing of the longer one");
        fs::write(supervisor.note_of(2), "{").unwrap();
        assert!(supervisor.left_by(2).is_err());
    }

    /// `due` lists the seconds at which a member that stays dead is restarted.
    #[test]
    fn a_member_that_keeps_dying_is_started_a_few_times_at_growing_intervals() {
        let begin = Instant::now();
        let mut watched = Watched::default();
        let due: Vec<u64> = (0..600).filter(|second| watched.is_due(begin + Duration::from_secs(*second))).collect();
        assert_eq!(due, [3, 8, 18, 38, 78]);
        let stays = begin + Duration::from_secs(600);
        watched.is_reached(stays);
        assert!(!watched.is_due(stays + STABLE_AFTER / 2), "it was not reached for long enough");
        watched.is_reached(stays + STABLE_AFTER);
        watched.is_reached(stays + STABLE_AFTER * 2);
        let dies = stays + STABLE_AFTER * 3;
        assert!(!watched.is_due(dies));
        assert!(watched.is_due(dies + DEAD_FOR));
    }
}
