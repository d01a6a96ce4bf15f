//! The arguments of `millrace runtimes`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use millrace_storage::Runtime;

use super::ClusterArgs;

#[derive(Debug, Args)]
pub(crate) struct Runtimes {
    #[command(subcommand)]
    pub(crate) action: RuntimesAction,
}

/// Actions on the interpreters that run source files and thin bundles.
#[derive(Debug, Subcommand)]
pub(crate) enum RuntimesAction {
    /// List the cluster's runtimes.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Make this machine's runtimes the cluster's current ones, building them if necessary. Requires the admin role.
    #[command(
        after_help = "Example:\n  millrace runtimes install python\n\nExisting bundles and jobs keep their runtimes."
    )]
    Install {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Build the runtimes that this machine lacks, and cache them for `millrace standalone`.
    Build {
        #[command(flatten)]
        selection: Selection,
        /// Also copy them to this directory, for a package.
        #[arg(long, short, value_name = "DIR")]
        output: Option<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// The languages of the runtimes.
    #[arg(value_name = "LANGUAGE", value_parser = parse_language, default_values = ["python", "javascript"])]
    pub(crate) languages: Vec<Runtime>,
}

fn parse_language(name: &str) -> Result<Runtime, &'static str> {
    Runtime::interpreter(name).ok_or("expected python or javascript")
}
