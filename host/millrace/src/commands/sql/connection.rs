//! Finds or starts the cluster of `millrace sql`, and gives it the user's functions.

use anyhow::{Result, ensure};
use millrace_client::api::UploadQuery;
use millrace_client::{Client, ClientOptions};
use millrace_types::MAX_PARALLELISM_PER_VERTEX;

use crate::cli::{Build, Sql};
use crate::commands::build::local_runtimes;
use crate::commands::own_cluster::{OwnCluster, cluster_exists};
use crate::commands::uploading::{pack, upload};
use crate::commands::{build, client};
use crate::progress::Progress;

/// Slots beyond those of one job, since a shell runs several jobs and a script may set its parallelism.
const SPARE_SLOTS: u32 = 64;

pub(super) struct Connection {
    pub(super) client: Client,
    /// The id of the bundle with the user's functions.
    pub(super) functions: Option<String>,
    own: Option<OwnCluster>,
}

impl Connection {
    pub(super) async fn open(options: &Sql) -> Result<Self> {
        let bundle = match options.functions.clone() {
            Some(project) if project.is_dir() => Some(build::bundle(&Build::of(project), None)?),
            bundle => bundle,
        };
        let mut own = None;
        let client = if !options.local && cluster_exists(&options.cluster).await? {
            client(&options.cluster)?
        } else {
            ensure!(
                !options.detached,
                "a detached job needs a cluster that outlives this command\n\
                 Start one with `millrace standalone`, or select one with -m."
            );
            let functions = bundle.as_deref().map(|path| pack(path, &[])).transpose()?.map(|(bundle, _)| bundle);
            if let Some(bundle) = &functions {
                local_runtimes::prepare_for(bundle)?;
            }
            let wanted = functions.map(|bundle| bundle.manifest.capabilities).unwrap_or_default();
            let slots = options.parallelism.unwrap_or_default().min(MAX_PARALLELISM_PER_VERTEX) + SPARE_SLOTS;
            let own = own.insert(OwnCluster::start_for_command(slots, wanted, &options.http_origin, &[]).await?);
            Client::new(&own.address, &ClientOptions::default())?
        };
        let functions = match bundle {
            Some(bundle) => Some(
                upload(&client, &bundle, &[], &UploadQuery::default(), &Progress::new(options.cluster.json)).await?.id,
            ),
            None => None,
        };
        Ok(Self { client, functions, own })
    }

    /// Returns whether the cluster ends with this value.
    pub(super) fn is_own(&self) -> bool {
        self.own.is_some()
    }
}
