//! Bundles, the blob store that keeps them, and the files of checkpoints and savepoints.
//!
//! Invariants:
//! - A blob is named by its tenant and the SHA-256 of its bytes. Writes are idempotent and durable on return. Reads
//!   verify the digest. Only a [`StoredRuntime`] belongs to no tenant.
//! - A bundle is untrusted. Its declarations are verified, and nothing in it is inflated beyond [`BundleLimits`].
//! - A [`Bundle`] has a complete manifest and contains every component that the manifest names. This crate checks only
//!   the first bytes of a component.
//! - A file of a [`CheckpointStore`] is durable when its description is returned, and reads are checked against that
//!   description.
//! - [`LocalCopies`] are optional: each is a copy of a file of a [`CheckpointStore`].
//! - [`write_bundle`] gives the same bytes for the same input.

mod access;
mod blob_store;
mod bundle;
mod checkpoint;
mod digest;
mod local;
mod location;
mod manifest;
mod mount;
mod probe;
mod s3;
mod savepoint_archive;
mod state_writer;
mod write_counter;

pub use access::StorageAccess;
pub use blob_store::{BlobStore, StorageError, StoredRuntime};
pub use bundle::{
    Bundle, BundleError, BundleLimits, Component, ComponentFiles, EMPTY_COMPONENT, HandMade, MANIFEST_FILE,
    SOURCE_MARKER, content_digest, is_generated_for_source, normalize_path, read_bundle, read_manifest, select_paths,
    unpacked_bytes, write_bundle,
};
pub use checkpoint::{
    CheckpointFileWriter, CheckpointStore, CheckpointStoreError, ListedFile, METADATA_FILE, RangedFile, StoredObject,
};
pub use digest::digest_of;
pub use local::{CopyKey, CopyOwner, CopyWriter, LocalCopies, LocalStats};
pub use location::{LocationError, S3Roots, StorageLocation};
pub use manifest::{
    Application, Capabilities, ComponentLimits, ComponentSpec, Duration, Manifest, ManifestEdge, ManifestError,
    ManifestGraph, ManifestNode, MemorySize, NativeSpec, Runtime, SdkVersion, Values, parse_toml,
};
pub use probe::{PROBE_TIMEOUT, StorageProbe, reported_missing};
pub use s3::S3Options;
pub use savepoint_archive::{ArchiveError, SavepointArchive, check_scratch_room, pack_savepoint};
pub use state_writer::state_writer;
pub use write_counter::WriteCounter;
