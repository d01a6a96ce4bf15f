//! The arguments of `millrace run`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use super::{ClusterArgs, StateArgs};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace run target/bundles/wordcount.mrb -- --input book.txt --output counts
  millrace run -p 4 -d target/bundles/flights.mrb -- --input flights.csv --output delays
  millrace run wordcount.mrb --upload book.txt --download counts -- --input book.txt --output counts

Values of arguments named input, output, path, dir or file that are paths of this machine are made absolute before \
they are sent; so is every value that begins with ./ or ../")]
pub(crate) struct Run {
    /// The bundle, or a single Wasm component.
    pub(crate) bundle: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// Return as soon as the job is accepted.
    #[arg(short = 'd', long)]
    pub(crate) detached: bool,
    /// The job's name.
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// An option of this run; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// Copy a file or folder to the cluster, and replace each argument that equals PATH by the copy; may be repeated.
    /// The copy is deleted when the job has finished.
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) upload: Vec<String>,
    /// Replace each argument that equals PATH by a path on the cluster, and move what the job writes there to PATH when
    /// it has finished; may be repeated.
    #[arg(long, value_name = "PATH", conflicts_with = "detached", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) download: Vec<String>,
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}
