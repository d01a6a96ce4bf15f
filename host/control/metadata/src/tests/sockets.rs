//! Members that communicate over real sockets and write real files.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use millrace_metadata_core::{Command, JobSubmission, MetadataState};

use super::{history, until};
use crate::{Formation, Leadership, MemberAddresses, MetadataError, MetadataHandle, MetadataOptions, MetadataService};

/// Returns a free address for each member. Keeps all ports bound until the end, so that they are distinct.
fn free_places() -> BTreeMap<u64, SocketAddr> {
    let held = [1, 2, 3].map(|member| (member, TcpListener::bind("127.0.0.1:0").unwrap()));
    held.iter().map(|(member, listener)| (*member, listener.local_addr().unwrap())).collect()
}

fn leader(members: &[(MetadataService, MetadataHandle)]) -> Option<&MetadataHandle> {
    let leads = |handle: &MetadataHandle| matches!(handle.leadership().current(), Leadership::Leader { .. });
    members.iter().map(|(_, handle)| handle).find(|handle| leads(handle))
}

#[tokio::test(flavor = "multi_thread")]
async fn three_members_agree_over_sockets() {
    let folder = tempfile::tempdir().unwrap();
    let places = free_places();
    let at = |address: &SocketAddr| MemberAddresses { rpc: address.to_string(), rest: String::new() };
    let formation = Formation::Bootstrap(places.iter().map(|(member, address)| (*member, at(address))).collect());
    let open = |member: u64| {
        let path = folder.path().join(format!("{member}.redb"));
        let formation = formation.clone();
        let (service, handle) =
            MetadataService::open(&MetadataOptions { member, formation, ..MetadataOptions::new(path) }).unwrap();
        assert_eq!(service.listen(places[&member]).unwrap(), places[&member]);
        (service, handle)
    };
    let mut members: Vec<_> = (1..=3).map(open).collect();
    for command in history() {
        decide(&members, command).await;
    }
    // Together, the commands are too large to send within one heartbeat interval.
    for job in large_jobs() {
        decide(&members, job).await;
    }
    let state = read(&members).await;
    until(|| members.iter().all(|(_, handle)| *handle.state() == *state)).await;
    let leads =
        members.iter().position(|(_, handle)| matches!(handle.leadership().current(), Leadership::Leader { .. }));
    // On a busy machine there may be no leader at this moment.
    members.remove(leads.unwrap_or_default()).0.close();
    assert_eq!(read(&members).await, state);
    for (service, _) in members {
        service.close();
    }
}

/// Reads the state of the leader.
async fn read(members: &[(MetadataService, MetadataHandle)]) -> Arc<MetadataState> {
    for _ in 0..100 {
        until(|| leader(members).is_some()).await;
        let Some(handle) = leader(members) else { continue };
        if let Ok(state) = handle.read().await {
            return state;
        }
    }
    panic!("nobody leads for long enough to be read")
}

/// Proposes a command to the leader, which may change at any time on a busy machine.
async fn decide(members: &[(MetadataService, MetadataHandle)], command: Command) {
    let mut in_doubt = false;
    for _ in 0..100 {
        until(|| leader(members).is_some()).await;
        let Some(handle) = leader(members) else { continue };
        match handle.propose(command.clone()).await {
            Ok(_) => return,
            Err(MetadataError::NotLeader { .. }) => {}
            Err(MetadataError::OutcomeUnknown(_)) => in_doubt = true,
            // The first attempt succeeded.
            Err(MetadataError::Rejected(_)) if in_doubt => return,
            Err(other) => panic!("{other}"),
        }
    }
    panic!("nobody leads for long enough");
}

/// Returns jobs of several megabytes.
fn large_jobs() -> impl Iterator<Item = Command> {
    let find = |wanted: fn(&Command) -> bool| history().into_iter().find(wanted).unwrap();
    let Command::AddJob { tenant, job } = find(|command| matches!(command, Command::AddJob { .. })) else {
        unreachable!()
    };
    (100..103u8).map(move |number| {
        let id = millrace_types::JobId::from_bytes([number; 16]);
        let job = JobSubmission { id, stream_graph: vec![number; 7 << 20].into(), ..(*job).clone() };
        Command::AddJob { tenant: tenant.clone(), job: Box::new(job) }
    })
}
