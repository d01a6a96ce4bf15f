//! The options of WASI programs, and the arguments of `millrace check`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;

use super::variables::VariableArgs;

/// The cluster checks the values, because REST clients send the same options.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Options for WASI programs")]
pub(crate) struct ProgramArgs {
    /// What the program reads: a path, stream:NAME, kafka://HOST:PORT/TOPIC, or CONNECTOR: with --from-option.
    #[arg(long, value_name = "INPUT")]
    pub(crate) from: Option<String>,
    /// Set an option of the input's connector; may be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) from_option: Vec<String>,
    /// Where the output goes: a directory, stream:NAME, table:NAME, kafka://HOST:PORT/TOPIC, or CONNECTOR: with
    /// --to-option. By default it is printed.
    #[arg(long, value_name = "OUTPUT")]
    pub(crate) to: Option<String>,
    /// Set an option of the output's connector; may be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) to_option: Vec<String>,
    /// Group JSON records by this field, and keep state for each key.
    #[arg(long, value_name = "FIELD")]
    pub(crate) key: Option<String>,
    /// Send one JSON call for each record, without key or state, instead of plain lines.
    #[arg(long)]
    calls: bool,
    /// Pass each record to calls as a string, instead of requiring JSON.
    #[arg(long)]
    pub(crate) text: bool,
    /// Pass records in and out as base64, for formats such as Protobuf.
    #[arg(long)]
    binary: bool,
    /// Use base64 only for the input.
    #[arg(long)]
    binary_in: bool,
    /// Use base64 only for the output.
    #[arg(long)]
    binary_out: bool,
    /// Take event time from this field, or with @record from the record's own timestamp.
    #[arg(long, value_name = "FIELD")]
    pub(crate) time: Option<String>,
    /// The unit of a numeric time field: s, ms, us or ns. Defaults to ms.
    #[arg(long, value_name = "UNIT")]
    time_unit: Option<String>,
    /// How far out of order records may arrive. Defaults to 0.
    #[arg(long, value_name = "DURATION")]
    max_delay: Option<String>,
    /// How long a silent partition or file may hold back the watermark.
    #[arg(long, value_name = "DURATION")]
    idle_timeout: Option<String>,
    /// Use the wall clock for windows and timers.
    #[arg(long)]
    pub(crate) processing_time: bool,
    /// Call the program for each closed window: tumbling:SIZE, sliding:SIZE:SLIDE or session:GAP.
    #[arg(long, value_name = "KIND")]
    window: Option<String>,
    /// Keep the program running between batches. It must flush stdout before it reads again.
    #[arg(long)]
    pub(crate) resident: bool,
    /// Accept this exit status besides 0; may be repeated. grep needs --ok-exit 1.
    #[arg(long, value_name = "STATUS")]
    ok_exit: Vec<String>,
    /// Give the program at most this many records at a time.
    #[arg(long, value_name = "N")]
    pub(crate) batch_size: Option<String>,
    /// The name of the program's state in savepoints.
    #[arg(long)]
    uid: Option<String>,
    /// The version of the protocol for calls and answers. Defaults to 1.
    #[arg(long, value_name = "VERSION")]
    protocol: Option<String>,
    /// Upload a file or directory with the program or source file, which can read it in /; may be repeated.
    #[arg(long, value_name = "PATH")]
    pub(crate) attach: Vec<PathBuf>,
}

impl ProgramArgs {
    /// Returns the options that were given, as arguments of a job.
    pub(crate) fn options(&self) -> Vec<String> {
        let with_values: [(&str, &[String]); 14] = [
            ("from", self.from.as_slice()),
            ("from-option", &self.from_option),
            ("to", self.to.as_slice()),
            ("to-option", &self.to_option),
            ("key", self.key.as_slice()),
            ("time", self.time.as_slice()),
            ("time-unit", self.time_unit.as_slice()),
            ("max-delay", self.max_delay.as_slice()),
            ("idle-timeout", self.idle_timeout.as_slice()),
            ("window", self.window.as_slice()),
            ("ok-exit", &self.ok_exit),
            ("batch-size", self.batch_size.as_slice()),
            ("uid", self.uid.as_slice()),
            ("protocol", self.protocol.as_slice()),
        ];
        let switches = [
            ("calls", self.calls),
            ("text", self.text),
            ("binary", self.binary),
            ("binary-in", self.binary_in),
            ("binary-out", self.binary_out),
            ("processing-time", self.processing_time),
            ("resident", self.resident),
        ];

        let mut options = Vec::new();
        for (name, values) in with_values {
            options.extend(values.iter().map(|value| format!("--{name}={value}")));
        }
        options.extend(switches.iter().filter(|(_, is_set)| *is_set).map(|(name, _)| format!("--{name}")));
        options
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace check count.wasm --from orders.jsonl --key user

Runs the sample twice on a temporary cluster: in large batches, and with a new process for each record. The outputs \
differ if the program keeps state in its own variables. Nothing is written to --to.")]
pub(crate) struct Check {
    /// The WASI program, or a bundle whose entry it is.
    #[arg(value_name = "PROGRAM")]
    pub(crate) bundle: PathBuf,
    /// How many lines of the file given by --from to use.
    #[arg(long, value_name = "N", default_value = "200")]
    pub(crate) lines: NonZeroUsize,
    /// The program's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    #[command(flatten)]
    pub(crate) program: ProgramArgs,
}
