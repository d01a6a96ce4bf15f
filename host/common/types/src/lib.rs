//! The vocabulary of Millrace: ids, time, key groups, limits, failures and states.
//!
//! Invariants:
//! - No IO, no clock, no random numbers: callers pass in fresh ids and the time.
//! - Every value is valid. Constructors ([`TenantId::new`], `FromStr` of every id) validate outside input, so other
//!   code needs no checks.

mod access;
mod accumulator;
mod advice;
mod backoff;
mod blob;
mod checkpoint;
mod crash;
mod environment;
mod failure;
mod grants;
mod ids;
mod key_group;
mod key_hash;
mod key_head;
mod limits;
mod log_tail;
pub mod named;
mod quantity;
mod quota;
mod setting;
mod status;
mod stream;
mod suggestion;
mod takeover;
mod thread_safety;
mod time;
mod timer;
mod usage;
mod version;

pub use access::{Role, RoleError};
pub use accumulator::{Accumulated, AccumulatorError, Accumulators, TaskAccumulators};
pub use advice::{Recommendation, RemedyCode, RemedyCodes, Warning, WarningCode, respell};
pub use backoff::Backoff;
pub use blob::{BlobKey, BlobKind};
pub use checkpoint::{
    Alignment, Barrier, CheckpointId, SAVEPOINT_FOLDER_BYTES_MAX, SnapshotKind, StateBackendKind, StateKind,
};
pub use crash::{CrashAt, CrashAtError, CrashPoint, CrashPoints};
pub use environment::JobEnvironment;
pub use failure::{Failure, FailureDetail, FailureKind};
pub use grants::{ALL_GRANTED_HOSTS, Grant, GrantError, Grants, ROLE_SCHEME, TCP_SCHEME, default_port, host_and_port};
pub use ids::{
    AllocationId, AttemptId, BundleId, Digest, IdError, JobId, LeaderEpoch, NodeId, SlotId, TaskManagerId, TenantId,
    TokenId, TriggerId, VertexId,
};
pub use key_group::{
    KeyGroup, KeyGroupRange, MAX_PARALLELISM_LIMIT, MIN_DEFAULT_MAX_PARALLELISM, default_max_parallelism,
    key_group_amid, key_group_for_key,
};
pub use key_head::{key_head, key_word};
pub use limits::{
    AUTO_WATERMARK_INTERVAL_MS, BATCH_BYTES, BUFFER_TIMEOUT_MS, GUEST_POLL_BYTES_MIN, MAX_PARALLELISM_PER_VERTEX,
    RECORD_BYTES_MAX, STATE_CACHE_BYTES, STATE_DISK_OPTION, STATE_HEAP_OPTION, SandboxLimits, TIMERS_OPTION,
};
pub use log_tail::{LOG_TAIL_BYTES_MAX, LogTail};
pub use quantity::{QuantityError, format_bytes, parse_bytes, parse_duration_ms, parse_seconds_ms};
pub use quota::{Quota, QuotaError, parse_quota, stored_bytes};
pub use setting::{OptionError, OptionValue, Setter, Setting};
pub use status::{ExecutionState, JobStatus};
pub use stream::{STREAM_APPEND_BYTES_MAX, STREAM_RECORD_BYTES_MAX, StreamId, StreamName, StreamNameError};
pub use suggestion::suggestion;
pub use takeover::{TAKEOVERS_MAX, Takeover};
pub use time::{EventTime, MAX_EVENT_TIME, MIN_EVENT_TIME, SteadyClock, Timestamp};
pub use timer::{Timer, TimerClock, TimerUpdate};
pub use usage::Usage;
pub use version::{ProtocolVersion, VersionRange};
