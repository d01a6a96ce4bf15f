//! The JobManager's side of one TaskManager's stream, from its first message to its end.

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, Stream, StreamExt};
use millrace_protocol::ToJobManager;
use millrace_types::{ProtocolVersion, TaskManagerId, VersionRange};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tonic::{Status, Streaming};

use crate::control::error::describe;
use crate::control::handler::{LeaderHandler, Shared};
use crate::control::link::{OUTGOING_MAX, TaskManagerLink};
use crate::control::messages::{FromJobManager, FromTaskManager};

/// Time limit for a TaskManager to identify itself, and to read its refusal.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The messages to a TaskManager.
pub(crate) type Outgoing = std::pin::Pin<Box<dyn Stream<Item = Result<FromJobManager, Status>> + Send>>;

/// Starts a session, which runs in its own task and ends with the stream.
pub(crate) fn open(shared: Arc<Shared>, mut incoming: Streaming<FromTaskManager>) -> Result<Outgoing, Status> {
    let Some(admission) = shared.admit() else {
        shared.refuse("too-many-connections");
        return Err(Status::resource_exhausted("too many TaskManagers are connected"));
    };
    let (sender, receiver) = mpsc::channel(OUTGOING_MAX);
    let (welcome, welcomed) = oneshot::channel();
    let (cut, cut_off) = oneshot::channel::<()>();
    tokio::spawn(async move {
        let last = match hello(&shared, &mut incoming).await {
            Ok((id, versions)) => {
                let link = TaskManagerLink::new(sender.clone(), versions);
                let last = run(&shared, &id, incoming, &link, welcome).await;
                link.abandon();
                last
            }
            Err(reason) => {
                drop(welcome);
                FromJobManager::Refused { reason }
            }
        };
        // Other holders of the link keep the queue open, so this last message has to end the stream.
        let last = sender.send(last);
        let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, last).await.inspect_err(|_| drop(cut));
        drop(admission);
    });

    // `Welcome` bypasses the queue, which the leader may fill as soon as it has accepted the TaskManager.
    let welcome_if_accepted = welcomed.map(|welcome| futures::stream::iter(welcome.ok().map(Ok))).flatten_stream();
    Ok(Box::pin(welcome_if_accepted.chain(until_refused(receiver, cut_off))))
}

/// Streams the messages up to and including the refusal (`Refused` or `NotLeader`). Also ends if the queue is empty and
/// the sender of `cut_off` was dropped.
fn until_refused(
    receiver: mpsc::Receiver<FromJobManager>,
    cut_off: oneshot::Receiver<()>,
) -> impl Stream<Item = Result<FromJobManager, Status>> + Send {
    let state = (receiver, cut_off, false);
    futures::stream::unfold(state, |(mut receiver, mut cut_off, ended)| async move {
        if ended {
            return None;
        }
        let message = tokio::select! {
            biased;
            message = receiver.recv() => message?,
            _ = &mut cut_off => return None,
        };
        let ended = matches!(message, FromJobManager::Refused { .. } | FromJobManager::NotLeader { .. });
        Some((Ok(message), (receiver, cut_off, ended)))
    })
}

/// Accepts a TaskManager and serves it. Returns the last message to send.
async fn run(
    shared: &Shared,
    id: &TaskManagerId,
    mut incoming: Streaming<FromTaskManager>,
    link: &TaskManagerLink,
    welcome: oneshot::Sender<FromJobManager>,
) -> FromJobManager {
    let leader = match shared.handler.leader() {
        Ok(leader) => leader,
        Err(leader) => {
            shared.refuse("not-leader");
            return FromJobManager::NotLeader { leader };
        }
    };
    let version = leader.version();
    if let Err(reason) = link.versions().admit(version) {
        shared.refuse("other-version");
        return FromJobManager::Refused { reason };
    }
    if let Err(reason) = leader.connected(id, link.clone()) {
        shared.refuse("not-wanted");
        return FromJobManager::Refused { reason };
    }

    // A TaskManager that is welcomed twice in one epoch stops its tasks. So a leader that was stalled, and still holds
    // the first connection, must refuse the second one without a welcome.
    let _ = welcome.send(FromJobManager::Welcome { epoch: leader.epoch(), version });

    let mut last_heartbeat = Instant::now();
    let reason = serve(shared, leader.as_ref(), id, version, &mut incoming, link, &mut last_heartbeat).await;
    if has_stalled(shared, last_heartbeat) {
        leader.stalled().await;
    } else {
        leader.disconnected(id, &reason).await;
    }

    match shared.handler.leader() {
        Ok(_) => FromJobManager::Refused { reason },
        Err(leader) => FromJobManager::NotLeader { leader },
    }
}

async fn hello(
    shared: &Shared,
    incoming: &mut Streaming<FromTaskManager>,
) -> Result<(TaskManagerId, VersionRange), String> {
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, incoming.message()).await {
        Ok(Ok(Some(FromTaskManager::Hello { versions, id }))) => Ok((id, versions)),
        Ok(Ok(Some(_))) => {
            shared.refuse("no-hello");
            Err("its first message does not identify it".to_owned())
        }
        Ok(Ok(None)) => Err("it disconnected before sending a message".to_owned()),
        Ok(Err(status)) => {
            shared.refuse("malformed");
            Err(describe(&status))
        }
        Err(_) => {
            shared.refuse("handshake-timeout");
            Err("it did not identify itself in time".to_owned())
        }
    }
}

/// Returns whether this side has been silent for so long that the TaskManager gives up on the connection. The margin is
/// for the time that the next heartbeat would take to arrive.
fn has_stalled(shared: &Shared, last_heartbeat: Instant) -> bool {
    let patience = shared.options.heartbeat_timeout.max(2 * shared.options.heartbeat_interval);
    last_heartbeat.elapsed() >= patience - patience / 10
}

/// Serves a TaskManager until its connection ends, and returns the reason.
async fn serve(
    shared: &Shared,
    leader: &dyn LeaderHandler,
    id: &TaskManagerId,
    mut announced_version: ProtocolVersion,
    incoming: &mut Streaming<FromTaskManager>,
    link: &TaskManagerLink,
    last_heartbeat: &mut Instant,
) -> String {
    let interval = shared.options.heartbeat_interval.max(Duration::from_millis(1));
    let mut alive = tokio::time::interval(interval);
    let timeout = shared.options.heartbeat_timeout;
    let mut silent_at = Instant::now() + timeout;
    let mut known_job_managers = Vec::new();
    loop {
        let message = tokio::select! {
            // After a pause of this process, the heartbeat's branch has to see it before the timeout's does.
            biased;
            reason = link.closed() => return reason,
            _ = alive.tick() => {
                if has_stalled(shared, *last_heartbeat) {
                    return "the leader was stalled".to_owned();
                }
                // The TaskManager's messages from the time of a pause may still be unread.
                silent_at += last_heartbeat.elapsed().saturating_sub(2 * interval);
                *last_heartbeat = Instant::now();

                // The TaskManager may have connected just as the cluster's version rose.
                let version = leader.version();
                if let Err(reason) = link.versions().admit(version) {
                    return reason;
                }
                let welcome = FromJobManager::Welcome { epoch: leader.epoch(), version };
                if version != announced_version && link.try_push(welcome) {
                    announced_version = version;
                }

                link.try_push(FromJobManager::Alive);
                let job_managers = leader.job_managers();
                // If the queue is full, the list is sent later. Waiting here would delay the heartbeat timeout.
                if job_managers != known_job_managers && link.try_push(FromJobManager::JobManagers(job_managers.clone())) {
                    known_job_managers = job_managers;
                }
                continue;
            }
            message = incoming.message() => message,
            () = tokio::time::sleep_until(silent_at) => {
                return format!("it sent no message for {} ms", timeout.as_millis());
            }
        };
        match message {
            Ok(Some(message)) => {
                if let Err(reason) = handle(shared, leader, id, message, link).await {
                    return reason;
                }
                silent_at = Instant::now() + timeout;
            }
            Ok(None) => return "it closed its connection".to_owned(),
            Err(status) => {
                if matches!(status.code(), tonic::Code::InvalidArgument | tonic::Code::OutOfRange) {
                    shared.refuse("malformed");
                    return describe(&status);
                }
                return format!("its connection broke: {}", describe(&status));
            }
        }
    }
}

async fn handle(
    shared: &Shared,
    leader: &dyn LeaderHandler,
    id: &TaskManagerId,
    message: FromTaskManager,
    link: &TaskManagerLink,
) -> Result<(), String> {
    match message {
        FromTaskManager::Hello { .. } => {
            shared.refuse("second-hello");
            Err("it identified itself twice".to_owned())
        }
        FromTaskManager::Log { request, text } => {
            if !link.log_answered(request, text) {
                shared.refuse("unasked-log");
            }
            Ok(())
        }
        FromTaskManager::Answered { request, answer } => {
            if !link.answered(request, *answer) {
                shared.refuse("unasked-answer");
            }
            Ok(())
        }
        FromTaskManager::Message(message) => match sender(&message) {
            Some(sender) if sender != id => {
                shared.refuse("foreign-id");
                Err(format!("it sent a message on behalf of {sender}"))
            }
            _ => {
                leader.received(id, message).await;
                Ok(())
            }
        },
    }
}

/// Returns the TaskManager that a message names as its sender.
fn sender(message: &ToJobManager) -> Option<&TaskManagerId> {
    match message {
        ToJobManager::Register(registration) => Some(&registration.id),
        ToJobManager::Heartbeat(heartbeat) => Some(&heartbeat.id),
        ToJobManager::Draining { id, .. } => Some(id),
        ToJobManager::SlotFreed { slot, .. } => Some(&slot.task_manager),
        ToJobManager::OfferSlots { slots, .. } => slots.first().map(|(slot, _)| &slot.task_manager),
        ToJobManager::Present(presence) => Some(&presence.task_manager),
        ToJobManager::TaskReport(_)
        | ToJobManager::SplitRequest(_)
        | ToJobManager::Collected(_)
        | ToJobManager::CheckpointAcknowledged(_)
        | ToJobManager::CheckpointDeclined(_)
        | ToJobManager::AwaitingCheckpoint { .. }
        | ToJobManager::CaughtUp { .. }
        | ToJobManager::OutputPending { .. }
        | ToJobManager::WatermarkReached { .. }
        | ToJobManager::UpgradeAnswered(_)
        | ToJobManager::Used(_) => None,
    }
}
