//! The command line, as `clap` parses it. The commands are implemented in `commands/`.

mod access;
mod apply;
mod cluster;
mod debugging;
mod drain;
mod hidden;
mod hosted;
mod manual;
mod mirror;
mod project;
mod run;
mod sql;
mod top;
mod upgrade;
mod yarn;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};
use millrace_jobmanager::recovery_options;
use millrace_types::CrashAt;

use crate::paths::make_absolute;
pub(crate) use access::{Certs, Grant, Login, Logout, NamedTenant, Tenant, TenantAction, Token, TokenAction};
pub(crate) use apply::Apply;
pub(crate) use cluster::{Cluster, ClusterAction, MemberArgs};
pub(crate) use debugging::{Capture, Failed, Replay, State};
pub(crate) use drain::Drain;
pub(crate) use hidden::parse;
pub(crate) use hosted::{Files, FilesAction, Savepoints, SavepointsAction, Secret, SecretAction};
pub(crate) use manual::{Completions, Man};
pub(crate) use mirror::Mirror;
pub(crate) use project::{Build, Dev, Language, New, UpdateSdk};
pub(crate) use run::Run;
pub(crate) use sql::Sql;
pub(crate) use top::Top;
pub(crate) use upgrade::Upgrade;
pub(crate) use yarn::{Yarn, YarnAction, YarnCluster, YarnStart};

/// A stream processor with the architecture of Apache Flink whose user code is WebAssembly.
#[derive(Debug, Parser)]
#[command(name = "millrace", version, max_term_width = 100, after_help = EXAMPLES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

const EXAMPLES: &str = "Examples:
  millrace standalone                        start a cluster of one process on 127.0.0.1:8081
  millrace new my-app && cd my-app           make a project that builds and passes its own test
  millrace build                             build it into target/bundles/my-app.mrb
  millrace run target/bundles/my-app.mrb -- --input lines.txt --output counts
  millrace list                              see what runs
  millrace cancel JOB                        stop it";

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
    /// Start, show or stop a cluster on YARN.
    Yarn(Yarn),
    /// Upload a bundle, run it and follow it until it ends.
    Run(Run),
    /// Run SQL: a file, or statements in a shell.
    Sql(Sql),
    /// Keep a copy of a PostgreSQL database in Iceberg, PostgreSQL or Kafka.
    Mirror(Mirror),
    /// List the jobs and the bundles of a cluster.
    List(List),
    /// Show a bundle's manifest and plan without running it.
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
    /// Make the cluster run the jobs that a file declares.
    Apply(Apply),
    /// Show a job's checkpoints.
    Checkpoints(Checkpoints),
    /// Print the logs of a job's tasks.
    Logs(Logs),
    /// List the records on which a job's code has failed.
    Failed(Failed),
    /// Save a failed record, the state of its key and the code in one file.
    Capture(Capture),
    /// Run a captured record on this machine, with the same code or with repaired code.
    Replay(Replay),
    /// Show the state and the timers of a job or a savepoint.
    State(State),
    /// Watch the cluster, its jobs and their tasks.
    Top(Top),
    /// Copy, list and remove the tenant's files on the cluster.
    Files(Files),
    /// Set, list and remove the secrets that connectors use.
    Secret(Secret),
    /// Show or change the group of JobManagers.
    Cluster(Cluster),
    /// Save a cluster's address and token, and use this cluster from now on.
    Login(Login),
    /// Remove a saved cluster and its token.
    Logout(Logout),
    /// Create, list and revoke tokens.
    Token(Token),
    /// Add, list, limit, suspend and remove tenants.
    Tenant(Tenant),
    /// Create the certificates of a cluster.
    Certs(Certs),
    /// Create a project for an application.
    New(New),
    /// Replace a project's copy of the SDK with that of this Millrace.
    UpdateSdk(UpdateSdk),
    /// Build a project into a bundle.
    Build(Build),
    /// Build a project, run it, and replace the running code whenever a file is saved.
    Dev(Dev),
    /// Print the effective configuration.
    Config(Config),
    /// Print the manual of all connectors and their options.
    Connectors,
    /// Print a completion script for a shell.
    Completions(Completions),
    /// Print the manual page, or write a page for each command.
    Man(Man),
    /// Compile one component. A TaskManager starts this as a process with resource limits, so that a compiler fault
    /// cannot affect its own process.
    #[command(name = "compile-component", hide = true)]
    CompileComponent {
        /// Ignored. A running process of release 0.4 passes this flag after an upgrade has replaced its binary.
        #[arg(long)]
        cache: Option<PathBuf>,
    },
    /// Run an application for the tests of another language's SDK. Its functions run in the process that is connected
    /// to standard input and output.
    #[command(name = "test-harness", hide = true)]
    TestHarness,
}

/// Ways to set options.
#[derive(Debug, Args)]
pub(crate) struct ConfigArgs {
    /// A TOML file with options.
    #[arg(long, value_name = "FILE", env = "MILLRACE_CONFIG")]
    pub(crate) config: Option<PathBuf>,
    /// Set an option, overriding the file and the environment; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
}

/// The cluster to use.
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// REST address of any JobManager of the cluster; several, separated by ',', are tried in turn. By default the
    /// address saved by `millrace login`, or else 127.0.0.1:8081.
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
    /// The token to authenticate with; preferably set in the environment or saved by `millrace login`.
    #[arg(long, value_name = "TOKEN", env = "MILLRACE_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// The tenant to act for; an admin may act for any.
    #[arg(long, value_name = "NAME", env = "MILLRACE_TENANT")]
    pub(crate) tenant: Option<String>,
    /// The certificate authority of a cluster at https://HOST:PORT, in PEM; by default those of the system.
    #[arg(long, value_name = "FILE", env = "MILLRACE_CERTIFICATE_AUTHORITY")]
    pub(crate) certificate_authority: Option<PathBuf>,
    /// Print JSON, for scripts.
    #[arg(long)]
    pub(crate) json: bool,
}

/// What connectors may access.
#[derive(Debug, Args)]
pub(crate) struct ReachArgs {
    /// A folder that file connectors may access; may be repeated. By default, a standalone cluster that listens on
    /// loopback allows every file that its user can read. Other processes allow no files.
    #[arg(long, value_name = "DIR")]
    pub(crate) file_root: Vec<PathBuf>,
    /// An origin that HTTP connectors may access, such as http://127.0.0.1:8080; may be repeated. By default none.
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
    /// Stop when this parent process ends.
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) end_with: Option<u32>,
    /// The number of slots; by default the number of CPU cores.
    #[arg(long)]
    pub(crate) slots: Option<u32>,
    /// The folder for bundles, jobs and logs.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The address of the REST API; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    #[command(flatten)]
    pub(crate) reach: ReachArgs,
    #[command(flatten)]
    pub(crate) config: ConfigArgs,
}

/// Arguments of every process that runs a JobManager.
#[derive(Debug, Args)]
pub(crate) struct JobManagerArgs {
    /// The folder for bundles and jobs.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The address of the REST API; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// The address for TaskManagers; port 0 picks a free port and prints it.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) rpc: Option<String>,
    #[command(flatten)]
    pub(crate) reach: ReachArgs,
    /// Start, monitor and stop TaskManagers as processes on this machine, as many as jobs need:
    /// `resourcemanager.driver`.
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

Three JobManagers for high availability, on separate machines with a shared folder:
  millrace jobmanager --id 1 --peers 1=jm-1:6123,2=jm-2:6123,3=jm-3:6123 --rpc 0.0.0.0:6123 \\
    --listen 0.0.0.0:8081 -D high-availability.storageDir=/shared/millrace
  millrace taskmanager --jobmanager jm-1:6123,jm-2:6123,jm-3:6123")]
pub(crate) struct JobManager {
    #[command(flatten)]
    pub(crate) common: JobManagerArgs,
    /// The permanent id of this JobManager in its group: a data folder belongs to one member.
    #[arg(long, value_name = "N")]
    pub(crate) id: Option<u64>,
    /// The initial members of the group, including this one, such as 1=jm-1:6123,2=jm-2:6123,3=jm-3:6123; the RPC port
    /// may be followed by :REST_PORT. Start all of them with the same list; the group is formed once.
    #[arg(long, value_name = "ID=HOST:PORT,...")]
    pub(crate) peers: Option<String>,
    /// Wait to be added to an existing group with `millrace cluster add`.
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
    /// RPC address of a JobManager; may be repeated for a group. @FILE follows the address in a file. By default
    /// `jobmanager.rpc.*`.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) jobmanager: Vec<String>,
    /// The number of slots; by default the number of CPU cores.
    #[arg(long)]
    pub(crate) slots: Option<u32>,
    /// The address to which other TaskManagers send records. They must be able to reach it. Port 0 picks a free port.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// The folder for logs and compiled code; several TaskManagers may share it.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) reach: ReachArgs,
    /// Crash at a point of a checkpoint, for tests of recovery.
    #[arg(long, value_name = "POINT:PASSES", hide = true)]
    pub(crate) crash_at: Option<CrashAt>,
    /// Exit when the parent process, which has this id, exits.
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
    /// The bundle, or a single Wasm component.
    pub(crate) bundle: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// The job's name.
    #[arg(long)]
    pub(crate) name: Option<String>,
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
    /// List the uploaded bundles instead.
    #[arg(long)]
    pub(crate) bundles: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace info target/bundles/wordcount.mrb -- --input book.txt --output counts")]
pub(crate) struct Info {
    /// The bundle, or a single Wasm component.
    pub(crate) bundle: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long, default_value_t = 1)]
    pub(crate) parallelism: u32,
    /// Print Flink's JSON plan.
    #[arg(long)]
    pub(crate) json: bool,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace cancel 5d1c0c3b2f7e4a8e9b6a7d0f1e2c3b4a")]
pub(crate) struct Cancel {
    /// Keep its checkpoints, for a job that cannot be stopped with a savepoint. It ends as FAILED.
    #[arg(long)]
    pub(crate) keep_checkpoints: bool,
    /// The job's id, as `millrace list` shows it, or its first characters if these are unique.
    pub(crate) job: String,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// The state to start with.
#[derive(Debug, Args)]
pub(crate) struct StateArgs {
    /// Start with the state of a savepoint or of a retained checkpoint, given by its folder.
    #[arg(short = 's', long, value_name = "PATH")]
    pub(crate) from_savepoint: Option<String>,
    /// Who owns the savepoint after the restore. If the user owns it, it is never deleted. If the job owns it, the job
    /// deletes it after a newer checkpoint.
    #[arg(long, value_enum, requires = "from_savepoint")]
    pub(crate) claim_mode: Option<ClaimModeArg>,
    /// Skip state of operators that the application does not have.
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
        // The cluster looks up the id of one of its savepoints.
        let is_id = !path.contains('/') && !folder.join(path).exists();
        let path = if is_id { path.clone() } else { make_absolute(path, folder) };
        recovery_options(path, claim, self.allow_non_restored_state.then_some(true))
    }
}

/// Who owns a savepoint after a job was started from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum ClaimModeArg {
    /// The user: the job never deletes it, and no longer needs it after its first checkpoint.
    NoClaim,
    /// The job: it deletes the savepoint like one of its own checkpoints.
    Claim,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace savepoint 5d1c0c3b /data/savepoints
  millrace savepoint --dispose /data/savepoints/savepoint-5d1c0c-3bdb0e60a650")]
pub(crate) struct Savepoint {
    /// The job's id, or its first characters if these are unique.
    #[arg(required_unless_present = "dispose")]
    pub(crate) job: Option<String>,
    /// The directory for the savepoint's folder; by default execution.checkpointing.savepoint-dir.
    pub(crate) folder: Option<String>,
    /// Delete a savepoint instead.
    #[arg(short = 'd', long, value_name = "PATH", conflicts_with_all = ["job", "folder"])]
    pub(crate) dispose: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace stop 5d1c0c3b -p /data/savepoints")]
pub(crate) struct Stop {
    /// The job's id, or its first characters if these are unique.
    pub(crate) job: String,
    /// The directory for the savepoint's folder; by default execution.checkpointing.savepoint-dir.
    #[arg(short = 'p', long, value_name = "DIR")]
    pub(crate) savepoint_path: Option<String>,
    /// End the sources first, as if all input had been read: all windows fire, and the job should not be resumed.
    #[arg(long)]
    pub(crate) drain: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace checkpoints 5d1c0c3b")]
pub(crate) struct Checkpoints {
    /// The job's id, or its first characters if these are unique.
    pub(crate) job: String,
    /// Take a checkpoint now.
    #[arg(long)]
    pub(crate) trigger: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  millrace logs 5d1c0c3b\n  millrace logs 5d1c0c3b --subtask 2")]
pub(crate) struct Logs {
    /// The job's id, as `millrace list` shows it, or its first characters if these are unique.
    pub(crate) job: String,
    /// Only this vertex, by the id that the REST API shows.
    #[arg(long, value_name = "ID")]
    pub(crate) vertex: Option<String>,
    /// Only subtasks with this number, from 0.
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
