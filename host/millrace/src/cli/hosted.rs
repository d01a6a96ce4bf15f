//! The arguments of `millrace files`, `secret` and `savepoints`.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::ClusterArgs;

#[derive(Debug, Args)]
pub(crate) struct Files {
    #[command(subcommand)]
    pub(crate) action: FilesAction,
}

/// Actions on the tenant's folder, whose files jobs call `files://PATH`.
#[derive(Debug, Subcommand)]
pub(crate) enum FilesAction {
    /// Copy files and folders to the cluster, or from it.
    #[command(after_help = "Examples:
  millrace files cp book.txt files://in/
  millrace files cp files://counts counts

Files of the same name are replaced. Within a folder, names that begin with '.' are left out.")]
    Cp {
        /// Local paths, or files://PATH.
        #[arg(required = true, value_name = "SOURCE", value_parser = NonEmptyStringValueParser::new())]
        sources: Vec<String>,
        /// The copy's path on the other side. If it ends in '/' or is a folder, the sources are copied into it.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        target: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List a folder.
    Ls {
        /// A folder or file, with or without files://; by default the tenant's folder.
        path: Option<String>,
        /// List the files at any depth.
        #[arg(short = 'r', long)]
        recursive: bool,
        /// Also list names that begin with '.': output that is not committed, and uploads in progress.
        #[arg(short = 'a', long)]
        all: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Delete files or empty folders.
    Rm {
        /// Paths, with or without files://.
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<String>,
        /// Delete folders with all that is in them.
        #[arg(short = 'r', long)]
        recursive: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Secret {
    #[command(subcommand)]
    pub(crate) action: SecretAction,
}

/// Actions on the tenant's secrets. No command shows a value.
#[derive(Debug, Subcommand)]
pub(crate) enum SecretAction {
    /// Set a secret to what standard input has. On a terminal, ask for one line without showing it.
    #[command(after_help = "Example:\n  millrace secret set kafka-password < password.txt")]
    Set {
        /// The name by which options refer to it.
        name: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List the names of the secrets.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Remove a secret.
    Remove {
        /// The secret.
        name: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Savepoints {
    #[command(subcommand)]
    pub(crate) action: SavepointsAction,
}

/// Actions on the tenant's stored savepoints. `millrace savepoint` takes one.
#[derive(Debug, Subcommand)]
pub(crate) enum SavepointsAction {
    /// List the savepoints, and the checkpoints that ended jobs have left.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Download a savepoint as a ZIP archive.
    #[command(after_help = "Example:\n  millrace savepoints download savepoint-5d1c0c-3bdb0e60a650 saved.zip")]
    Download {
        /// The savepoint's id, as `millrace savepoints list` shows it.
        id: String,
        /// The archive, or a folder for it; by default ID.zip.
        file: Option<PathBuf>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Upload the archive of a savepoint, and print only its location.
    #[command(after_help = "Example:\n  millrace run -s \"$(millrace savepoints upload saved.zip)\" app.mrb")]
    Upload {
        /// An archive from `millrace savepoints download`.
        file: PathBuf,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Delete a savepoint or checkpoint.
    Remove {
        /// Its id, as `millrace savepoints list` shows it.
        id: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}
