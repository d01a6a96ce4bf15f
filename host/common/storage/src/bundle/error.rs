//! Errors of bundles.

use millrace_types::format_bytes;

use crate::manifest::ManifestError;

const RAISE_LIMIT: &str = "an operator can raise rest.upload.size-max, up to 1 GiB";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    #[error("the bundle's size is {}, but the limit is {}: {RAISE_LIMIT}", format_bytes(*actual), format_bytes(*limit))]
    BundleTooLarge {
        /// Its size, in bytes.
        actual: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    #[error(
        "this is neither a zip nor a Wasm component; create a bundle with `millrace build`, or upload a component \
         or a WASI program (.wasm), or a source file whose name ends in .py or .js"
    )]
    NotABundle,
    #[error("the bundle is not a valid zip archive: {0}; rebuild it with `millrace build`")]
    BrokenZip(String),
    #[error("the bundle has {actual} files and directories, but the limit is {limit}")]
    TooManyEntries {
        /// Number of files and folders.
        actual: usize,
        limit: usize,
    },
    /// An entry has a path that is not allowed.
    #[error("the bundle's entry {path:?} {reason}")]
    BadPath {
        path: String,
        /// What is wrong with it, such as "is empty".
        reason: String,
    },
    #[error("the bundle has two entries {path:?}: paths must be unique")]
    DuplicatePath { path: String },
    /// An entry is neither a plain file nor a folder.
    #[error("the bundle's entry {path:?} is {what}: only plain files, stored or deflated, are allowed")]
    NotAPlainFile { path: String, what: String },
    #[error("the bundle's file {path:?} exceeds {} when decompressed: {RAISE_LIMIT}", format_bytes(*limit))]
    EntryTooLarge {
        path: String,
        /// The limit, in bytes.
        limit: u64,
    },
    #[error("the bundle's files exceed {} in total when decompressed: {RAISE_LIMIT}", format_bytes(*limit))]
    ContentTooLarge {
        /// The limit, in bytes.
        limit: u64,
    },
    #[error("the component \"{component}\" exceeds {} together with its files: {RAISE_LIMIT}", format_bytes(*limit))]
    ComponentTooLarge {
        /// The component's name.
        component: String,
        /// The limit, in bytes.
        limit: u64,
    },
    /// A file exceeds the maximum compression ratio, alone or together with those before it.
    #[error(
        "the bundle's data expands to more than {ratio} times its compressed size at the file {path:?}, and was \
         rejected as a zip bomb: pack such data without compression, as with `zip -0`"
    )]
    ZipBomb {
        path: String,
        /// The largest ratio allowed.
        ratio: u64,
    },
    #[error(
        "the bundle has no millrace.toml at its root, and no app.py, app.js or app.ts: add one, rename your main file, or \
         run `millrace build`"
    )]
    NoManifest,
    #[error("the zip has both app.py and app.js: remove one, or add a millrace.toml that names the runtime")]
    TwoLanguages,
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// A file that the manifest does not name.
    #[error(
        "the bundle has a file {path:?} that millrace.toml does not list: add it to a component's `files`, or remove it"
    )]
    UnknownFile { path: String },
    #[error("the component \"{component}\" has the path {path:?}, but the bundle has no such file")]
    MissingComponent {
        /// The component's name.
        component: String,
        path: String,
    },
    /// The caller passed a component that the manifest does not name.
    #[error("the component \"{component}\" is not listed in millrace.toml")]
    UnknownComponent {
        /// The component's name.
        component: String,
    },
    /// Wasm of an unknown version.
    #[error("{path:?} is Wasm of an unknown kind, or truncated after its first bytes; build the component again")]
    UnknownWasm { path: String },
    /// A component that is not Wasm.
    #[error("{path:?} is not Wasm: a component begins with the bytes 00 61 73 6d")]
    NotWasm { path: String },
}

impl BundleError {
    /// Returns the stable code, such as `MR-BUNDLE-ZIP-BOMB`.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::BundleTooLarge { .. }
            | Self::EntryTooLarge { .. }
            | Self::ContentTooLarge { .. }
            | Self::ComponentTooLarge { .. }
            | Self::TooManyEntries { .. } => "MR-BUNDLE-TOO-LARGE",
            Self::NotABundle => "MR-BUNDLE-NOT-A-BUNDLE",
            Self::BrokenZip(_) => "MR-BUNDLE-BROKEN-ZIP",
            Self::BadPath { .. } | Self::DuplicatePath { .. } => "MR-BUNDLE-PATH",
            Self::NotAPlainFile { .. } => "MR-BUNDLE-ENTRY",
            Self::ZipBomb { .. } => "MR-BUNDLE-ZIP-BOMB",
            Self::NoManifest | Self::TwoLanguages | Self::Manifest(_) => "MR-BUNDLE-MANIFEST",
            Self::UnknownFile { .. } | Self::MissingComponent { .. } | Self::UnknownComponent { .. } => {
                "MR-BUNDLE-COMPONENTS"
            }
            Self::UnknownWasm { .. } | Self::NotWasm { .. } => "MR-BUNDLE-NOT-A-COMPONENT",
        }
    }
}
