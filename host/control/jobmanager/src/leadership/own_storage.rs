//! Whether this JobManager can use the cluster's storage.
//!
//! In a group, each member probes it all the time, so that a leader without it can hand over. A single JobManager has
//! nobody to hand over to. It probes only when somebody asks, and otherwise sends no request.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_metadata::{MemberStatus, MetadataHandle};
use millrace_storage::{BlobStore, PROBE_TIMEOUT, StorageAccess, StorageLocation, StorageProbe};
use tokio::time::{Instant, sleep, timeout};

use crate::mount_points::MountPoints;
use crate::options::JobManagerOptions;
use crate::probes::PROBE_INTERVAL;

/// How long the result of a probe is given to those who ask. The regular probes of a group renew it before that.
const RESULT_LIFETIME: Duration = PROBE_INTERVAL.saturating_mul(2);

/// How often a member of a group checks that it may write to S3. Such a request costs as much as twelve reads.
const WRITE_PROBE_INTERVAL: Duration = Duration::from_secs(30);

/// A smaller group may have grown from a single JobManager, which leaves no note in the storage.
const MEMBERS_WITH_NOTES_MIN: usize = 3;

/// How long an elected member without the checkpoint directory waits to hear that another member has it.
const MOUNT_NEWS_WAIT: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct OwnStorage(Arc<Inner>);

struct Inner {
    access: StorageAccess,
    probe: StorageProbe,
    blobs: BlobStore,
    /// The checkpoints' location, if they are in another bucket than the blobs.
    checkpoints: Option<StorageLocation>,
    checkpoint_landmark: Option<BlobStore>,
    mount_points: Option<Arc<MountPoints>>,
    metadata: MetadataHandle,
    /// The time and the problem of the last probe.
    last: Mutex<Option<(Instant, Option<String>)>>,
    /// When a probe last found that this member may write.
    could_write_at: Mutex<Option<Instant>>,
    /// Held during a probe, so that many requests share one.
    probing: tokio::sync::Mutex<()>,
}

fn bucket_of(location: &StorageLocation) -> Option<&str> {
    match location {
        StorageLocation::S3 { bucket, .. } => Some(bucket),
        StorageLocation::Local(_) => None,
    }
}

impl OwnStorage {
    pub(crate) fn new(options: &JobManagerOptions, metadata: MetadataHandle, blobs: BlobStore) -> Self {
        let bucket = bucket_of(&options.checkpoint_dir).filter(|bucket| Some(*bucket) != bucket_of(blobs.location()));
        Self(Arc::new(Inner {
            access: options.storage.clone(),
            probe: StorageProbe::new(&options.storage),
            checkpoints: bucket.map(|_| options.checkpoint_dir.clone()),
            checkpoint_landmark: options.checkpoint_landmark.clone(),
            mount_points: options.mount_points.clone(),
            blobs,
            metadata,
            last: Mutex::default(),
            could_write_at: Mutex::default(),
            probing: tokio::sync::Mutex::default(),
        }))
    }

    /// Probes regularly while the group has other members. A single JobManager only follows its mounts, which costs no
    /// request.
    pub(crate) async fn watch(&self) {
        loop {
            let next = Instant::now() + PROBE_INTERVAL;
            if self.0.metadata.status().members.len() > 1 {
                let _probing = self.0.probing.lock().await;
                self.probe().await;
            } else if let Err(problem) = self.check_mounts().await {
                tracing::debug!(problem, "a mount is missing");
            }
            tokio::time::sleep_until(next).await;
        }
    }

    /// Returns why the storage cannot be used. Probes it first, unless that was done recently.
    pub(crate) async fn problem(&self) -> Option<String> {
        if let Some(problem) = self.recent_result() {
            return problem;
        }

        let _probing = self.0.probing.lock().await;
        match self.recent_result() {
            Some(problem) => problem,
            None => self.probe().await,
        }
    }

    pub(crate) fn is_throttled(&self) -> bool {
        self.0.probe.was_throttled_within(RESULT_LIFETIME)
    }

    pub(crate) async fn fails_now(&self) -> bool {
        self.find_problem().await.is_err()
    }

    /// Returns whether a file is certainly missing: the storage works, and does not have it.
    pub(crate) async fn lacks(&self, file: &StorageLocation) -> bool {
        self.0.probe.exists(file).await == Some(false) && !self.fails_now().await
    }

    /// Waits while this member lacks the shared directory, which ends with a mount or a handover. A leader would find the
    /// jobs' files missing, and acknowledge records that nobody else can read.
    pub(crate) async fn wait_for_mount(&self) {
        let is_healthy = |it: &MemberStatus| it.reachable == Some(true) && it.storage_problem.is_none();
        let began = Instant::now();
        while self.lacks_mount().await {
            let group = self.0.metadata.status();
            let other_has_it = group.members.iter().any(|member| member.id != group.member && is_healthy(member));
            // Jobs without checkpoints can run although nobody has the checkpoint directory.
            if !other_has_it && began.elapsed() >= MOUNT_NEWS_WAIT && !self.is_unshared(&self.0.blobs).await {
                return;
            }
            sleep(PROBE_INTERVAL / 10).await;
        }
    }

    #[allow(clippy::option_option, reason = "a probe may have found no problem, or not have run")]
    fn recent_result(&self) -> Option<Option<String>> {
        let last = self.0.last.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref().filter(|(at, _)| at.elapsed() < RESULT_LIFETIME).map(|(_, problem)| problem.clone())
    }

    async fn probe(&self) -> Option<String> {
        let problem = self.find_problem().await.err();
        self.0.metadata.set_storage_problem(problem.clone());

        let result = (Instant::now(), problem.clone());
        let earlier = self.0.last.lock().unwrap_or_else(PoisonError::into_inner).replace(result);
        match (earlier.and_then(|(_, problem)| problem), &problem) {
            (None, Some(problem)) => tracing::warn!(problem, "this JobManager cannot use the storage"),
            (Some(_), None) => tracing::info!("this JobManager can use the storage again"),
            _ => {}
        }
        problem
    }

    async fn find_problem(&self) -> Result<(), String> {
        self.check_mounts().await?;
        for store in self.stores_with_notes() {
            self.probe_store(store).await?;
        }
        if let Some(checkpoints) = &self.0.checkpoints {
            self.0.probe.probe(checkpoints).await?;
        }
        self.probe_writing().await
    }

    async fn check_mounts(&self) -> Result<(), String> {
        let Some(mount_points) = self.0.mount_points.clone() else { return Ok(()) };
        match timeout(PROBE_TIMEOUT, tokio::task::spawn_blocking(move || mount_points.check())).await {
            Ok(Ok(checked)) => checked,
            // The probe of the directory itself reports a file server that does not answer.
            Ok(Err(_)) | Err(_) => Ok(()),
        }
    }

    /// Returns the stores in which every member has left a note.
    fn stores_with_notes(&self) -> Vec<&BlobStore> {
        std::iter::once(&self.0.blobs).chain(&self.0.checkpoint_landmark).collect()
    }

    async fn probe_store(&self, store: &BlobStore) -> Result<(), String> {
        let location = store.location();
        let identity = self.0.probe.probe(location).await?;
        if self.is_unshared(store).await {
            return Err(format!(
                "{location} has no files of the other members: mount the shared directory there, or restart them if it is \
                 new"
            ));
        }

        // Only the notes of other members prove that it is the shared directory.
        let has_notes = self.0.metadata.status().members.len() >= MEMBERS_WITH_NOTES_MIN;
        self.0.access.confirm_mount(location, if has_notes { identity } else { None });
        Ok(())
    }

    async fn lacks_mount(&self) -> bool {
        for store in self.stores_with_notes() {
            if self.is_unshared(store).await {
                return true;
            }
        }
        false
    }

    async fn probe_writing(&self) -> Result<(), String> {
        let Inner { probe, blobs, metadata, could_write_at, .. } = &*self.0;
        let could_write_at = || could_write_at.lock().unwrap_or_else(PoisonError::into_inner);
        let group = metadata.status();
        if group.members.len() == 1 || could_write_at().is_some_and(|at| at.elapsed() < WRITE_PROBE_INTERVAL) {
            return Ok(());
        }

        probe.probe_writing(&blobs.note_of_member(group.member)).await?;
        *could_write_at() = Some(Instant::now());
        Ok(())
    }

    /// Returns whether a store is a directory that no other member has written to. Without its mount, a member creates
    /// its own files at that path, so the directory's existence proves nothing.
    async fn is_unshared(&self, store: &BlobStore) -> bool {
        let group = self.0.metadata.status();
        if bucket_of(store.location()).is_some() || group.members.len() < MEMBERS_WITH_NOTES_MIN {
            return false;
        }

        let noted = timeout(PROBE_TIMEOUT, store.members()).await;
        matches!(noted, Ok(Ok(members)) if members.iter().all(|member| *member == group.member))
    }
}
