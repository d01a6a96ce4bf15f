//! Members in one process, connected by a network that can be partitioned, with disks that can lose power.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use super::disk::{Disk, Fault};
use crate::peers::{CallError, PeerServer, Transport};
use crate::store::{Store, create_on};
use crate::{
    Formation, Leadership, Lease, MemberAddresses, MemberId, MetadataError, MetadataHandle, MetadataOptions,
    MetadataService, Timing,
};

/// Decides which calls get through. Clones share the network.
#[derive(Clone, Default)]
pub(super) struct Net {
    inner: Arc<Mutex<NetInner>>,
}

#[derive(Default)]
struct NetInner {
    members: BTreeMap<MemberId, PeerServer>,
    cut: BTreeSet<(MemberId, MemberId)>,
    links: BTreeMap<(MemberId, MemberId), Link>,
    delay: Duration,
}

/// What happens to the calls of one member to another. Calls in the other direction have their own link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    Open,
    /// The call fails at once.
    Refused,
    /// The call hangs until the link changes, as it does when packets are dropped.
    Silent,
    /// The request arrives, but the call fails.
    Unanswered,
    /// Like `Silent`, but only for requests of more than [`NARROW_BYTES_MAX`].
    Narrow,
}

/// Enough for a question, but not for a log entry.
const NARROW_BYTES_MAX: usize = 64;

/// How often a hanging call checks its link.
const SILENT_LINK_INTERVAL: Duration = Duration::from_millis(50);

impl Net {
    /// Partitions the network: from now on only members of the same group reach each other.
    pub(super) fn partition(&self, groups: &[BTreeSet<MemberId>]) {
        let mut inner = self.inner.lock().unwrap();
        let all: BTreeSet<MemberId> = groups.iter().flatten().copied().collect();
        let apart = |a: MemberId, b: MemberId| !groups.iter().any(|group| group.contains(&a) && group.contains(&b));
        inner.cut = all.iter().flat_map(|a| all.iter().map(|b| (*a, *b))).filter(|(a, b)| apart(*a, *b)).collect();
    }

    pub(super) fn heal(&self) {
        let mut inner = self.inner.lock().unwrap();
        inner.cut.clear();
        inner.links.clear();
        inner.delay = Duration::ZERO;
    }

    pub(super) fn set_link(&self, from: MemberId, to: MemberId, link: Link) {
        self.inner.lock().unwrap().links.insert((from, to), link);
    }

    pub(super) fn links(&self) -> BTreeMap<(MemberId, MemberId), Link> {
        self.inner.lock().unwrap().links.clone()
    }

    fn link(&self, from: MemberId, to: MemberId) -> Link {
        self.inner.lock().unwrap().links.get(&(from, to)).copied().unwrap_or(Link::Open)
    }

    pub(super) fn delay(&self, delay: Duration) {
        self.inner.lock().unwrap().delay = delay;
    }

    fn route(&self, from: MemberId, to: MemberId) -> Option<(PeerServer, Duration)> {
        let inner = self.inner.lock().unwrap();
        let open = !inner.cut.contains(&(from, to));
        inner.members.get(&to).filter(|_| open).map(|server| (server.clone(), inner.delay))
    }
}

struct Wire {
    from: MemberId,
    net: Net,
}

#[async_trait]
impl Transport for Wire {
    async fn call(&self, target: MemberId, addresses: &MemberAddresses, request: Bytes) -> Result<Bytes, CallError> {
        let lost = || CallError::new(target, addresses, "the network is cut");
        let hangs = |link| link == Link::Silent || (link == Link::Narrow && request.len() > NARROW_BYTES_MAX);
        while hangs(self.net.link(self.from, target)) {
            tokio::time::sleep(SILENT_LINK_INTERVAL).await;
        }
        if self.net.link(self.from, target) == Link::Refused {
            return Err(lost());
        }

        let is_there = addresses.rpc == self::addresses(target).rpc;
        let (server, delay) = self.net.route(self.from, target).filter(|_| is_there).ok_or_else(lost)?;
        tokio::time::sleep(delay).await;
        let answer = server.answer(&request).await;
        if !matches!(self.net.link(self.from, target), Link::Open | Link::Narrow) {
            return Err(lost());
        }
        // The response is lost if the reverse route is down.
        self.net.route(target, self.from).map(|_| answer).ok_or_else(lost)
    }
}

pub(super) struct Running {
    pub(super) service: MetadataService,
    pub(super) handle: MetadataHandle,
}

/// A group of members that can be stopped and started.
pub(super) struct Cluster {
    pub(super) net: Net,
    pub(super) running: BTreeMap<MemberId, Running>,
    disks: BTreeMap<MemberId, Disk>,
    timing: Timing,
}

pub(super) fn addresses(member: MemberId) -> MemberAddresses {
    MemberAddresses { rpc: format!("member-{member}:1"), rest: format!("member-{member}:2") }
}

impl Cluster {
    pub(super) fn empty(timing: Timing) -> Self {
        Self { net: Net::default(), running: BTreeMap::new(), disks: BTreeMap::new(), timing }
    }

    /// Starts a group of these members.
    pub(super) fn of(members: &[MemberId], timing: Timing) -> Self {
        let mut cluster = Self::empty(timing);
        let formation = Formation::Bootstrap(members.iter().map(|member| (*member, addresses(*member))).collect());
        for member in members {
            cluster.start(*member, &formation).unwrap();
        }
        cluster.settle();
        cluster
    }

    /// Waits until all members follow one leader. The founders of a group compete, so its first leader may be replaced
    /// at once.
    pub(super) fn settle(&self) {
        for _ in 0..6_000 {
            let views = self.running.values().map(|running| running.handle.status());
            let views: BTreeSet<_> = views.map(|status| (status.leader, status.term, status.applied_index)).collect();
            if matches!(Vec::from_iter(views)[..], [(Some(_), _, Some(_))]) {
                return;
            }
            std::thread::park_timeout(Duration::from_millis(5));
        }
        panic!("the members do not agree on a leader within 30 s");
    }

    pub(super) fn options(&self, member: MemberId, formation: &Formation) -> MetadataOptions {
        let formation = formation.clone();
        let timing = self.timing;
        MetadataOptions { member, formation, timing, snapshot_entries: 20, ..MetadataOptions::new("disk") }
    }

    /// Starts a member on its existing disk.
    pub(super) fn start(&mut self, member: MemberId, formation: &Formation) -> Result<(), MetadataError> {
        self.start_with(&self.options(member, formation))
    }

    pub(super) fn start_with(&mut self, options: &MetadataOptions) -> Result<(), MetadataError> {
        let member = options.member;
        let disk = self.disks.entry(member).or_insert_with(|| {
            let disk = Disk::with_image(Vec::new(), Fault::Never);
            drop(create_on(disk.clone(), options).unwrap());
            Disk::with_image(disk.image(), Fault::Never)
        });
        let wire = Arc::new(Wire { from: member, net: self.net.clone() });
        let disk = disk.clone();
        let (service, handle) = MetadataService::start(options, wire, || Store::open_on(disk, options))?;
        self.net.inner.lock().unwrap().members.insert(member, service.endpoint().server);
        self.running.insert(member, Running { service, handle });
        Ok(())
    }

    /// Starts a member that has run before.
    pub(super) fn restart(&mut self, member: MemberId) {
        self.start(member, &Formation::Join).unwrap();
    }

    /// Stops a member as SIGTERM does. Returns the member that it has handed over to.
    pub(super) async fn terminate(&mut self, member: MemberId) -> Option<MemberId> {
        let successor = self.running.get(&member)?.service.hand_over().await;
        self.stop(member);
        successor
    }

    /// Stops a member without a handover.
    pub(super) fn stop(&mut self, member: MemberId) {
        self.net.inner.lock().unwrap().members.remove(&member);
        if let Some(running) = self.running.remove(&member) {
            running.service.close();
        }
    }

    /// Cuts the power of a member. Writes that were not synced may be lost.
    pub(super) fn crash(&mut self, member: MemberId, seed: u64) {
        if let Some(disk) = self.disks.get(&member) {
            disk.cut();
        }
        self.stop(member);
        if let Some(disk) = self.disks.get_mut(&member) {
            *disk = Disk::with_image(disk.image_after_power_loss(seed), Fault::Never);
        }
    }

    /// Stops a member, and gives it an empty disk.
    pub(super) fn wipe(&mut self, member: MemberId) {
        self.stop(member);
        self.disks.remove(&member);
    }

    /// Gives a stopped member a disk with this file.
    pub(super) fn replace_disk(&mut self, member: MemberId, image: Vec<u8>) {
        self.disks.insert(member, Disk::with_image(image, Fault::Never));
    }

    /// Makes the disk of a member fail from now on.
    pub(super) fn fail_disk(&self, member: MemberId) {
        self.disks[&member].cut();
    }

    pub(super) fn handle(&self, member: MemberId) -> MetadataHandle {
        self.running[&member].handle.clone()
    }

    /// Waits for a leader among these members, and returns it with its lease.
    pub(super) async fn leader_among(&self, members: &[MemberId]) -> (MemberId, MetadataHandle, Lease) {
        for _ in 0..6_000 {
            for member in members {
                let handle = self.handle(*member);
                if let Leadership::Leader { lease, .. } = handle.leadership().current() {
                    return (*member, handle, lease);
                }
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        panic!("none of {members:?} leads within 30 s");
    }

    /// Waits for a leader among all running members.
    pub(super) async fn leader(&self) -> (MemberId, MetadataHandle, Lease) {
        let members: Vec<MemberId> = self.running.keys().copied().collect();
        self.leader_among(&members).await
    }
}
