//! `millrace cluster`: the group of JobManagers.

mod backups;
mod status;

use anyhow::{Context, Result};
use millrace_client::ClientError;
use millrace_client::api::{NewAddresses, NewMember};

use crate::cli::{Cluster, ClusterAction, MemberArgs};
use crate::commands::client;
use crate::progress::println_stdout;
use crate::roles::parse_addresses;

/// The REST port of a member if none is specified.
const REST_PORT: &str = "8081";

pub(crate) async fn run(options: Cluster) -> Result<()> {
    match options.action {
        ClusterAction::Status { cluster } => status::run(&client(&cluster)?, cluster.json).await,
        ClusterAction::Drain(options) => crate::commands::drain::run(options).await,
        ClusterAction::Backup { file, cluster } => backups::back_up(&file, &cluster).await,
        ClusterAction::Restore { file, data_dir, id } => backups::restore(&file, &data_dir, id),
        ClusterAction::Recover { data_dir } => backups::recover(&data_dir),
        ClusterAction::Add(member) => {
            let (rpc, rest) = addresses(&member)?;
            client(&member.cluster)?.add_member(&NewMember { id: member.id, rpc, rest }).await.map_err(undecided)?;
            done(&member, "is now a voting member")
        }
        ClusterAction::Readdress(member) => {
            let (rpc, rest) = addresses(&member)?;
            client(&member.cluster)?
                .readdress_member(member.id, &NewAddresses { rpc, rest })
                .await
                .map_err(undecided)?;
            done(&member, "now uses this address")
        }
        ClusterAction::Remove { id, cluster } => {
            client(&cluster)?.remove_member(id).await.map_err(undecided)?;
            if !cluster.json {
                println_stdout(&format!("Member {id} was removed. You can now stop its process."));
            }
            Ok(())
        }
    }
}

/// A change that has reached the leader's log is completed by the next leader, whatever its client was told.
fn undecided(error: ClientError) -> anyhow::Error {
    match error {
        ClientError::Refused { status: 502 | 503, .. } => {
            anyhow::anyhow!("{error}\nThe change may still take effect: see `millrace cluster status`.")
        }
        other => other.into(),
    }
}

fn done(member: &MemberArgs, what: &str) -> Result<()> {
    if !member.cluster.json {
        println_stdout(&format!("Member {} at {} {what}.", member.id, member.address));
    }
    Ok(())
}

fn addresses(member: &MemberArgs) -> Result<(String, String)> {
    let found = parse_addresses(&member.address, REST_PORT);
    let found = found.with_context(|| format!("{} is not HOST:RPC_PORT[:REST_PORT]", member.address))?;
    Ok((found.rpc, found.rest))
}
