//! The arguments of `millrace failed`, `capture`, `replay` and `state`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;
use super::variables::VariableArgs;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  millrace failed 5d1c0c3b\n  millrace failed 5d1c0c3b --json | jq -r '.records[].record'"
)]
pub(crate) struct Failed {
    /// The job id, or a unique prefix of it.
    pub(crate) job: String,
    /// The number of recent records to show. Defaults to 20, or to all records with --json.
    #[arg(long, value_name = "NUMBER")]
    pub(crate) limit: Option<u64>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace capture 5d1c0c3b --output refund.capture")]
pub(crate) struct Capture {
    /// The job id, or a unique prefix of it.
    pub(crate) job: String,
    /// A record id listed by `millrace failed`. Defaults to the most recent record.
    #[arg(long, value_name = "ID")]
    pub(crate) record: Option<String>,
    /// The capture file to write. Defaults to a prefix of the job id with the extension `.capture`.
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Omit the job's code. The result is a small text file for use in a test or with `millrace replay --bundle`.
    #[arg(long)]
    pub(crate) no_component: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  millrace replay refund.capture\n  millrace replay refund.capture --bundle target/bundles/shop.mrb"
)]
pub(crate) struct Replay {
    /// A file written by `millrace capture`.
    pub(crate) file: PathBuf,
    /// Run this bundle instead of the captured code.
    #[arg(long, value_name = "BUNDLE")]
    pub(crate) bundle: Option<PathBuf>,
    /// If --bundle is a WASI program or a source file: a file or directory that it can read; may be repeated.
    #[arg(long, value_name = "PATH", requires = "bundle")]
    pub(crate) attach: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    /// Print the output as JSON.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace state 5d1c0c3b                                    list the stateful operators
  millrace state 5d1c0c3b --operator carts                   list the keys with the most state
  millrace state 5d1c0c3b --operator carts --key ada         show a key's state and timers
  millrace state ./savepoint-5d1c0c --operator carts --export > carts.jsonl")]
pub(crate) struct State {
    /// A job id, a unique prefix of a job id, or a savepoint's id or path. A savepoint in a local directory is read
    /// without a cluster.
    #[arg(value_name = "JOB|SAVEPOINT")]
    pub(crate) of: String,
    /// The uid of the operator to inspect.
    #[arg(long, value_name = "UID")]
    pub(crate) operator: Option<String>,
    /// The key to look up, as JSON. The quotes around a string are optional.
    #[arg(long, requires = "operator", allow_hyphen_values = true)]
    pub(crate) key: Option<String>,
    /// Export all state entries and timers as JSON Lines.
    #[arg(long, requires = "operator", conflicts_with = "key")]
    pub(crate) export: bool,
    /// The number of keys to list, starting with the key that has the most state.
    #[arg(long, value_name = "NUMBER", default_value_t = 20)]
    pub(crate) limit: usize,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
