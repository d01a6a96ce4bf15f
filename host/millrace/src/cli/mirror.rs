//! The arguments of `millrace mirror`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace mirror --from postgres://cdc@db/shop --to postgres://app@replica/shop -d
  millrace mirror --from postgres://cdc@db/shop --to 'iceberg+https://catalog.example.com?warehouse=lake' \\
      --source 'password=${secret:shop}' --sink 'catalog.token=${secret:catalog}' --sink s3.region=eu-west-1
  millrace mirror --from postgres://cdc@db/shop --to kafka://broker:9092/shop --table 'sales.*'

The same command goes on where it has stopped. `millrace connectors` lists the options of --source and --sink. \
--verify and --remove connect from this machine, and take a secret NAME from the variable MILLRACE_SECRET_NAME.")]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Mirror {
    /// The database: postgres://USER@HOST:PORT/DATABASE.
    #[arg(long, value_name = "URL")]
    pub(crate) from: String,
    /// The copy: postgres://…, iceberg+https://HOST/PATH?warehouse=NAME&namespace=NAME, or kafka://HOST:PORT/PREFIX.
    #[arg(long, value_name = "URL")]
    pub(crate) to: String,
    /// Mirror only these tables: SCHEMA.TABLE or TABLE, with * for any text; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) table: Vec<String>,
    /// Leave these tables out; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// An option of the source `postgres`; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) source: Vec<String>,
    /// An option of the sink, such as s3.region=eu-west-1; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) sink: Vec<String>,
    /// An option of the job; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// Return when the job runs, and leave it running.
    #[arg(short = 'd', long, group = "action")]
    pub(crate) detached: bool,
    /// Take a new snapshot of all tables, and replace the rows that their copies have.
    #[arg(long, conflicts_with_all = ["verify", "remove"])]
    pub(crate) overwrite: bool,
    /// Compare both sides, and name the rows that differ.
    #[arg(long, group = "action")]
    pub(crate) verify: bool,
    /// With --verify: how long the copy may take to get a change.
    #[arg(long, value_name = "TIME", requires = "verify")]
    pub(crate) wait: Option<String>,
    /// End the mirror for good: cancel its job, and drop its replication slot and its publication. The copy stays.
    #[arg(long, group = "action")]
    pub(crate) remove: bool,
    /// Only write the job's bundle, for `millrace apply`.
    #[arg(long, value_name = "FILE", group = "action")]
    pub(crate) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
