//! The command line, as `clap` parses it. The commands are implemented in `commands/`.

mod access;
mod apply;
mod cluster;
mod debugging;
mod deployments;
mod drain;
mod help;
mod hidden;
mod hosted;
mod manual;
#[cfg(feature = "postgres")]
mod mirror;
mod program;
mod project;
mod run;
mod runtimes;
mod sql;
mod top;
mod upgrade;
mod variables;
mod yarn;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};
use millrace_jobmanager::recovery_options;
use millrace_types::CrashAt;

use crate::paths::savepoint_location;
pub(crate) use access::{Certs, Grant, Login, Logout, NamedTenant, Tenant, TenantAction, Token, TokenAction};
pub(crate) use apply::Apply;
pub(crate) use cluster::{Cluster, ClusterAction, MemberArgs};
pub(crate) use debugging::{Capture, Failed, Replay, State};
pub(crate) use deployments::{Deploy, Deployments, DeploymentsAction, NamedJob, VersionArgs};
pub(crate) use drain::Drain;
pub(crate) use hidden::parse;
pub(crate) use hosted::{Files, FilesAction, Savepoints, SavepointsAction, Secret, SecretAction};
pub(crate) use manual::{Completions, Man};
#[cfg(feature = "postgres")]
pub(crate) use mirror::{AlterMirror, CreateMirror, Mirror, MirrorAction, MirrorOptions, MirrorSelection, NamedMirror};
pub(crate) use program::{Check, ProgramArgs};
pub(crate) use project::{Build, BuildWheels, Dev, Language, New, UpdateSdk};
pub(crate) use run::Run;
pub(crate) use runtimes::{OfferedPackage, Runtimes, RuntimesAction, Selection};
pub(crate) use sql::Sql;
pub(crate) use top::Top;
pub(crate) use upgrade::Upgrade;
use variables::VariableArgs;
pub(crate) use yarn::{Yarn, YarnAction, YarnCluster, YarnStart};

/// A stream processor with Apache Flink's architecture that runs user code as WebAssembly.
#[derive(Debug, Parser)]
#[command(name = "millrace", version, max_term_width = 100, after_help = EXAMPLES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

const EXAMPLES: &str = "Examples:
  millrace standalone                        start a single-process cluster on 127.0.0.1:8081
  millrace deploy totals app.py              run a job under a name, or upgrade it
  millrace new my-app && cd my-app           create a project with an example job and a test
  millrace build                             build it into target/bundles/my-app.mrb
  millrace run target/bundles/my-app.mrb -- --input lines.txt --output counts
  millrace list                              list the running jobs
  millrace cancel JOB                        cancel a job";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster in a single process: Dispatcher, JobManager, ResourceManager and a TaskManager.
    Standalone(Standalone),
    /// Start a JobManager: Dispatcher, ResourceManager and JobMasters. Its TaskManagers are separate processes.
    #[command(name = "jobmanager")]
    JobManager(JobManager),
    /// Start a TaskManager that offers its slots to a JobManager.
    #[command(name = "taskmanager")]
    TaskManager(TaskManager),
    /// Start a JobManager that runs one application and exits when the job ends.
    Application(Application),
    /// Start, inspect or stop a cluster on YARN.
    Yarn(Yarn),
    /// Upload a bundle, a source file or a WASI program, run it as a job and show its progress until it ends.
    Run(Run),
    /// Create a named job, or upgrade it to new code and keep its state.
    Deploy(Deploy),
    /// List, describe, test, preview, roll back, pause, resume and remove named jobs.
    Deployments(Deployments),
    /// Check on sample input that a WASI program's output does not depend on batch boundaries.
    Check(Check),
    /// Run a SQL script, or open an interactive SQL shell.
    Sql(Sql),
    /// Replicate a PostgreSQL database to Iceberg, PostgreSQL or Kafka with change data capture (CDC).
    #[cfg(feature = "postgres")]
    Mirror(Box<Mirror>),
    /// List the jobs and the bundles of a cluster.
    List(List),
    /// Show a bundle's manifest and plan, or describe a WASI program, without running it.
    Info(Info),
    /// Cancel a job and wait until it has ended.
    Cancel(Cancel),
    /// Take a savepoint of a running job, or delete one.
    Savepoint(Savepoint),
    /// List, download, upload and remove stored savepoints.
    Savepoints(Savepoints),
    /// Stop a job with a savepoint.
    Stop(Stop),
    /// Replace the code of a running job, keeping its state.
    Upgrade(Upgrade),
    /// Start, upgrade and stop jobs so that the cluster matches a declarative jobs file.
    Apply(Apply),
    /// Show a job's checkpoints.
    Checkpoints(Checkpoints),
    /// Print the logs of a job's tasks.
    Logs(Logs),
    /// List the records that caused a job's code to fail.
    Failed(Failed),
    /// Save a failed record, its keyed state and the job's code to a file for `millrace replay`.
    Capture(Capture),
    /// Replay a captured record locally, with the original code or with a fix.
    Replay(Replay),
    /// Inspect the state and timers of a job or savepoint.
    State(State),
    /// Monitor the cluster's jobs and tasks in the terminal.
    Top(Top),
    /// Copy, list and remove the tenant's files on the cluster.
    Files(Files),
    /// Set, list and remove the secrets that connectors use.
    Secret(Secret),
    /// Manage the JobManager group, drain TaskManagers, and back up or restore metadata.
    Cluster(Cluster),
    /// List, install and build the Python and JavaScript runtimes that a cluster supplies.
    Runtimes(Runtimes),
    /// Save a cluster's address and token, and make it the default cluster.
    Login(Login),
    /// Remove a saved cluster and its token.
    Logout(Logout),
    /// Create, list and revoke access tokens.
    Token(Token),
    /// Manage tenants and their quotas, grants and usage.
    Tenant(Tenant),
    /// Create or renew a cluster's TLS certificates.
    Certs(Certs),
    /// Create an application project from a template.
    New(New),
    /// Update a project's copy of the SDK to this version of Millrace.
    UpdateSdk(UpdateSdk),
    /// Build a project into a bundle.
    Build(Build),
    /// Compile a Python project's NumPy and pydantic 2 for WebAssembly, and cache them.
    BuildWheels(BuildWheels),
    /// Run a project or a source file, and replace the running code whenever a file is saved.
    Dev(Dev),
    /// Print the effective configuration.
    Config(Config),
    /// Print the reference for all connectors and their options.
    Connectors,
    /// Print a shell completion script.
    Completions(Completions),
    /// Print the man page, or write one man page per command.
    Man(Man),
    /// Compile one component. A TaskManager starts this as a process with resource limits, so that a compiler fault
    /// cannot affect its own process.
    #[command(name = "compile-component", hide = true)]
    CompileComponent,
    /// Run an application for the tests of another language's SDK. Its functions run in the process that is connected
    /// to standard input and output.
    #[command(name = "test-harness", hide = true)]
    TestHarness,
}

/// Ways to set options.
#[derive(Debug, Args)]
pub(crate) struct ConfigArgs {
    /// A TOML configuration file.
    #[arg(long, value_name = "FILE", env = "MILLRACE_CONFIG")]
    pub(crate) config: Option<PathBuf>,
    /// Set an option, overriding the configuration file and environment variables; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
}

/// The cluster to use.
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// The REST address of a JobManager, or a comma-separated list to try in order. Defaults to the address saved by
    /// `millrace login`, or else 127.0.0.1:8081.
    #[arg(
        short = 'm',
        long = "jobmanager",
        value_name = "HOST:PORT",
        env = "MILLRACE_JOBMANAGER",
        value_parser = clap::builder::NonEmptyStringValueParser::new()
    )]
    pub(crate) jobmanager: Option<String>,
    /// The name of a cluster saved by `millrace login`; overrides --jobmanager.
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// The access token. Prefer the environment variable or `millrace login` to this flag.
    #[arg(long, value_name = "TOKEN", env = "MILLRACE_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// The tenant to act as. Only an admin can select another tenant.
    #[arg(long, value_name = "NAME", env = "MILLRACE_TENANT")]
    pub(crate) tenant: Option<String>,
    /// A PEM file with the CA certificate that verifies an HTTPS cluster. Defaults to the system's trust store.
    #[arg(long, value_name = "FILE", env = "MILLRACE_CERTIFICATE_AUTHORITY")]
    pub(crate) certificate_authority: Option<PathBuf>,
    /// Print the output as JSON.
    #[arg(long)]
    pub(crate) json: bool,
}

/// What connectors may access.
#[derive(Debug, Args)]
pub(crate) struct AccessPolicyArgs {
    /// A directory that file connectors may access; may be repeated. By default, a standalone cluster that listens on
    /// loopback allows every file that its user can read. Other processes allow no files.
    #[arg(long, value_name = "DIR")]
    pub(crate) file_root: Vec<PathBuf>,
    /// An origin that HTTP connectors may access, such as http://127.0.0.1:8080; may be repeated. By default, no
    /// origins are allowed.
    #[arg(long, value_name = "ORIGIN")]
    pub(crate) http_origin: Vec<String>,
    /// A bootstrap broker that Kafka connectors may use, HOST:PORT; may be repeated. By default, a standalone cluster
    /// that listens on loopback allows all brokers. Other processes allow none.
    #[arg(long, value_name = "BROKER")]
    pub(crate) kafka_broker: Vec<String>,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  millrace standalone --slots 4 --data-dir /var/lib/millrace --listen 127.0.0.1:8081"
)]
pub(crate) struct Standalone {
    /// Exit when the parent process with this process id exits.
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) end_with: Option<u32>,
    /// The number of task slots. Defaults to the number of CPU cores.
    #[arg(long)]
    pub(crate) slots: Option<u32>,
    /// The directory for bundles, jobs and logs.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The address of the REST API; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    #[command(flatten)]
    pub(crate) policy: AccessPolicyArgs,
    #[command(flatten)]
    pub(crate) config: ConfigArgs,
}

/// Arguments of every process that runs a JobManager.
#[derive(Debug, Args)]
pub(crate) struct JobManagerArgs {
    /// The directory for bundles and jobs.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The address of the REST API; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// The RPC address that TaskManagers connect to; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) rpc: Option<String>,
    #[command(flatten)]
    pub(crate) policy: AccessPolicyArgs,
    /// Start and stop local TaskManager processes on demand. Sets `resourcemanager.driver` to `process`.
    #[arg(long)]
    pub(crate) native: bool,
    #[command(flatten)]
    pub(crate) config: ConfigArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:
  millrace jobmanager --listen 127.0.0.1:8081 --rpc 127.0.0.1:6123 --data-dir jm --file-root /data
  millrace taskmanager --jobmanager 127.0.0.1:6123 --slots 4 --data-dir tm --file-root /data

A JobManager that starts its own TaskManagers, with two slots each:
  millrace jobmanager --native --data-dir jm --file-root /data -D taskmanager.numberOfTaskSlots=2

Three JobManagers for high availability, on separate machines with a shared directory:
  millrace jobmanager --id 1 --peers 1=jm-1:6123,2=jm-2:6123,3=jm-3:6123 --rpc 0.0.0.0:6123 \\
    --listen 0.0.0.0:8081 -D high-availability.storageDir=/shared/millrace
  millrace taskmanager --jobmanager jm-1:6123,jm-2:6123,jm-3:6123 --listen 0.0.0.0:6121 \\
    --advertise tm-1 -D high-availability.storageDir=/shared/millrace")]
pub(crate) struct JobManager {
    #[command(flatten)]
    pub(crate) common: JobManagerArgs,
    /// This JobManager's permanent member id in a high-availability group. Each member needs its own data directory.
    #[arg(long, value_name = "N")]
    pub(crate) id: Option<u64>,
    /// The initial members of the group, including this one, such as 1=jm-1:6123,2=jm-2:6123,3=jm-3:6123; the RPC port
    /// may be followed by :REST_PORT. Start all of them with the same list; the group is formed once.
    #[arg(long, value_name = "ID=HOST:PORT,...")]
    pub(crate) peers: Option<String>,
    /// Join an existing group: wait until `millrace cluster add` adds this JobManager.
    #[arg(long)]
    pub(crate) join: bool,
    /// Crash at a point of a checkpoint, for tests of recovery.
    #[arg(long, value_name = "POINT:PASSES", hide = true)]
    pub(crate) crash_at: Option<CrashAt>,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:
  millrace taskmanager --jobmanager jm.example:6123 --slots 4 --listen 10.0.0.7:0 --file-root /data")]
pub(crate) struct TaskManager {
    /// The RPC address of a JobManager; repeat it for each member of a group. With @FILE, the address is read from a
    /// file and may change. Defaults to the `jobmanager.rpc.*` options.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) jobmanager: Vec<String>,
    /// The number of task slots. Defaults to the number of CPU cores.
    #[arg(long)]
    pub(crate) slots: Option<u32>,
    /// The address for data exchange, which other TaskManagers must be able to reach. Port 0 picks a free port.
    /// Defaults to 127.0.0.1:0, which works only on a single machine.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// The address at which other TaskManagers reach this one, if it differs from --listen: with 0.0.0.0, NAT or a
    /// mapped port.
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(crate) advertise: Option<String>,
    /// The directory for logs and compiled code; several TaskManagers may share it.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) policy: AccessPolicyArgs,
    /// Crash at a point of a checkpoint, for tests of recovery.
    #[arg(long, value_name = "POINT:PASSES", hide = true)]
    pub(crate) crash_at: Option<CrashAt>,
    /// Exit when the parent process with this process id exits.
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) end_with: Option<u32>,
    #[command(flatten)]
    pub(crate) config: ConfigArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:
  millrace application target/bundles/wordcount.mrb -p 4 --data-dir wc --file-root /data \\
    -- --input /data/book.txt --output /data/counts")]
pub(crate) struct Application {
    /// The bundle, Python or JavaScript source, or a single Wasm component.
    pub(crate) bundle: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// The job's name.
    #[arg(long)]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(flatten)]
    pub(crate) common: JobManagerArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace list --json | jq -r '.jobs[].jid'")]
pub(crate) struct List {
    /// Also list jobs that have ended.
    #[arg(short = 'a', long)]
    pub(crate) all: bool,
    /// List the uploaded bundles instead of jobs.
    #[arg(long)]
    pub(crate) bundles: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace info target/bundles/wordcount.mrb -- --input book.txt --output counts")]
pub(crate) struct Info {
    /// The bundle, Python or JavaScript source, a single Wasm component, or a WASI program.
    pub(crate) bundle: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long, default_value_t = 1)]
    pub(crate) parallelism: u32,
    /// Print the plan as JSON, in Flink's format. A WASI program without arguments is described instead.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace cancel 5d1c0c3b2f7e4a8e9b6a7d0f1e2c3b4a")]
pub(crate) struct Cancel {
    /// Retain the job's checkpoints. Use this if the job cannot be stopped with a savepoint. The job ends as FAILED.
    #[arg(long)]
    pub(crate) keep_checkpoints: bool,
    /// The job id, or a unique prefix of it, as shown by `millrace list`.
    pub(crate) job: String,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// The state to start with.
#[derive(Debug, Args)]
pub(crate) struct StateArgs {
    /// Restore state from the savepoint or retained checkpoint at this path.
    #[arg(short = 's', long, value_name = "PATH")]
    pub(crate) from_savepoint: Option<String>,
    /// Whether the job takes ownership of the savepoint that it restores from.
    #[arg(long, value_enum, requires = "from_savepoint")]
    pub(crate) claim_mode: Option<ClaimModeArg>,
    /// Skip saved state that belongs to operators that are no longer in the application.
    #[arg(short = 'n', long, requires = "from_savepoint")]
    pub(crate) allow_non_restored_state: bool,
}

impl StateArgs {
    /// Returns the run options for these arguments.
    pub(crate) fn options(&self, folder: &Path) -> BTreeMap<String, String> {
        let Some(path) = &self.from_savepoint else { return BTreeMap::new() };
        let claim = self.claim_mode.map(|mode| match mode {
            ClaimModeArg::NoClaim => "NO_CLAIM".to_owned(),
            ClaimModeArg::Claim => "CLAIM".to_owned(),
        });
        recovery_options(savepoint_location(path, folder), claim, self.allow_non_restored_state.then_some(true))
    }
}

/// Who owns a savepoint after a job was started from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum ClaimModeArg {
    /// You keep ownership. The job never deletes the savepoint, and needs it only until its first checkpoint.
    NoClaim,
    /// The job takes ownership, and deletes the savepoint once newer checkpoints replace it.
    Claim,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace savepoint 5d1c0c3b /data/savepoints
  millrace savepoint --dispose /data/savepoints/savepoint-5d1c0c-3bdb0e60a650")]
pub(crate) struct Savepoint {
    /// The job id, or a unique prefix of it.
    #[arg(required_unless_present = "dispose")]
    pub(crate) job: Option<String>,
    /// The directory to create the savepoint in. Defaults to execution.checkpointing.savepoint-dir.
    #[arg(value_name = "DIR")]
    pub(crate) folder: Option<String>,
    /// Delete the savepoint at this path instead of taking one.
    #[arg(short = 'd', long, value_name = "PATH", conflicts_with_all = ["job", "folder"])]
    pub(crate) dispose: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace stop 5d1c0c3b -p /data/savepoints")]
pub(crate) struct Stop {
    /// The job id, or a unique prefix of it.
    pub(crate) job: String,
    /// The directory to create the savepoint in. Defaults to execution.checkpointing.savepoint-dir.
    #[arg(short = 'p', long, value_name = "DIR")]
    pub(crate) savepoint_path: Option<String>,
    /// Signal the end of input before the savepoint, so that all open windows fire. A resumed job continues where
    /// its sources stopped, and such a window fires again with only its new records.
    #[arg(long)]
    pub(crate) drain: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace checkpoints 5d1c0c3b")]
pub(crate) struct Checkpoints {
    /// The job id, or a unique prefix of it.
    pub(crate) job: String,
    /// Trigger a checkpoint now.
    #[arg(long)]
    pub(crate) trigger: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  millrace logs 5d1c0c3b\n  millrace logs 5d1c0c3b --subtask 2")]
pub(crate) struct Logs {
    /// The job's name, its id or a unique prefix of that, as shown by `millrace list -a`.
    pub(crate) job: String,
    /// Show only the logs of the vertex with this id, as listed by the REST API.
    #[arg(long, value_name = "ID")]
    pub(crate) vertex: Option<String>,
    /// Show only the logs of subtasks with this zero-based index.
    #[arg(long, value_name = "N")]
    pub(crate) subtask: Option<u32>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace config -D taskmanager.numberOfTaskSlots=4")]
pub(crate) struct Config {
    #[command(flatten)]
    pub(crate) config: ConfigArgs,
    /// Also describe each option.
    #[arg(long)]
    pub(crate) describe: bool,
}
