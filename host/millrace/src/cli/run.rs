//! The arguments of `millrace run`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use super::program::ProgramArgs;
use super::variables::VariableArgs;
use super::{ClusterArgs, StateArgs};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace run app.py -- --input book.txt --output counts
  millrace run target/bundles/wordcount.mrb -- --input book.txt --output counts
  millrace run -p 4 -d target/bundles/flights.mrb -- --input flights.csv --output delays
  millrace run wordcount.mrb --upload book.txt --download counts -- --input book.txt --output counts
  millrace run filter.wasm --from events.jsonl --to out/
  millrace run count.wasm --from stream:orders --key user --to stream:counts

Source or a WASI program gets a temporary cluster if none is named or running.

Local paths in the application's arguments are made absolute before the job is submitted. This applies to values \
that start with ./ or ../, and to arguments named input, output, path, dir or file.")]
pub(crate) struct Run {
    /// The bundle, Python or JavaScript source (one file or a ZIP), a single Wasm component, or a WASI program.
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
    /// Set a job option; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// Upload a local file or directory for the job to read; may be repeated. Application arguments equal to PATH are
    /// replaced with the uploaded path. The upload is deleted when the job finishes.
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) upload: Vec<String>,
    /// Download the job's output to PATH when the job finishes; may be repeated. Application arguments equal to PATH
    /// are replaced with a temporary path on the cluster.
    #[arg(long, value_name = "PATH", conflicts_with = "detached", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) download: Vec<String>,
    /// Use the cluster's current Python or JavaScript runtime even if the source is unchanged.
    #[arg(long)]
    pub(crate) rebind: bool,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
    #[command(flatten)]
    pub(crate) program: ProgramArgs,
}
