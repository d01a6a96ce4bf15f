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

/// Actions on the tenant's directory, whose files jobs call `files://PATH`.
#[derive(Debug, Subcommand)]
pub(crate) enum FilesAction {
    /// Copy files and directories to or from the cluster.
    #[command(after_help = "Examples:
  millrace files cp book.txt files://in/
  millrace files cp files://counts counts

Existing files are overwritten. When a directory is copied, names that start with '.' are skipped.")]
    Cp {
        /// The files or directories to copy: local paths, or files://PATH on the cluster.
        #[arg(required = true, value_name = "SOURCE", value_parser = NonEmptyStringValueParser::new())]
        sources: Vec<String>,
        /// The destination path. If it ends in '/' or is a directory, the sources are copied into it.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        target: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List a directory.
    Ls {
        /// A directory or file, with or without files://. Defaults to the tenant's root directory.
        path: Option<String>,
        /// List subdirectories recursively.
        #[arg(short = 'r', long)]
        recursive: bool,
        /// Also list names that start with '.', such as uncommitted output and uploads in progress.
        #[arg(short = 'a', long)]
        all: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Delete files or empty directories.
    Rm {
        /// The paths to delete, with or without files://.
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<String>,
        /// Delete directories and their contents recursively.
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
    /// Set a secret to the value read from standard input. On a terminal, prompt for one line with echo turned off.
    #[command(after_help = "Example:\n  millrace secret set kafka-password < password.txt")]
    Set {
        /// The secret's name, as referenced in connector options.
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
        /// The secret's name.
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
    /// List savepoints, and the retained checkpoints of jobs that have ended.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Download a savepoint as a ZIP archive.
    #[command(after_help = "Example:\n  millrace savepoints download savepoint-5d1c0c-3bdb0e60a650 saved.zip")]
    Download {
        /// The savepoint's id, as shown by `millrace savepoints list`.
        id: String,
        /// The archive to write, or a directory to write it to. Defaults to ID.zip.
        file: Option<PathBuf>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Upload a savepoint archive, and print the savepoint's location on the cluster.
    #[command(after_help = "Example:\n  millrace run -s \"$(millrace savepoints upload saved.zip)\" app.mrb")]
    Upload {
        /// An archive from `millrace savepoints download`.
        file: PathBuf,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Delete a savepoint or checkpoint.
    Remove {
        /// The id of the savepoint or checkpoint, as shown by `millrace savepoints list`.
        id: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}
