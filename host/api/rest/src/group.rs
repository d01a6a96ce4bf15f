//! `/cluster`: the group of JobManagers and its backups, a Millrace extension.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use millrace_jobmanager::{Group, MemberAddresses, MemberId, MemberRole};
use millrace_rest_api::{Empty, GroupInfo, MemberInfo, NewAddresses, NewMember, ProcessHealth};

use crate::body::Body;
use crate::download::Download;
use crate::error::RestError;
use crate::openapi::{delete, get, post, put};
use crate::path::{Path, path_parameter};
use crate::process_health;
use crate::savepoints::Answer;
use crate::state::RestState;
use crate::tenant::{ADMIN, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/cluster/backup", get(ADMIN, backup, "Download a backup of the cluster's metadata"))
        .api_route("/cluster/members", get(VIEWER, status, "Get the status of the group of JobManagers"))
        .api_route("/cluster/members", post(ADMIN, add, "Add a JobManager to the group"))
        .api_route("/cluster/members/{memberid}", put(ADMIN, readdress, "Change the address of a JobManager"))
        .api_route("/cluster/members/{memberid}", delete(ADMIN, remove, "Remove a JobManager from the group"))
}

/// `GET /cluster/members`.
pub(crate) async fn status(State(state): State<RestState>) -> Json<GroupInfo> {
    let group = state.services.group();
    let healths = health_of_members(&group).await;

    let mut info = group_info(&group);
    for member in &mut info.members {
        member.health = healths.get(&member.id).cloned();
    }
    Json(info)
}

pub(crate) async fn health_of_members(group: &Group) -> BTreeMap<MemberId, ProcessHealth> {
    // A single JobManager probes its storage only on request.
    group.storage_problem().await;
    let members = group.status().members;
    members.iter().map(|member| (member.id, process_health::of_member(member, &members))).collect()
}

/// Returns the group as seen by this process, whether it leads or not. This lacks the members' health, since a
/// process without a leader answers without checking the caller's token.
pub(crate) fn group_info(group: &Group) -> GroupInfo {
    let status = group.status();
    let members = status.members.into_iter().map(|member| MemberInfo {
        id: member.id,
        rpc: member.addresses.rpc,
        rest: member.addresses.rest,
        role: match member.role {
            MemberRole::Leader => "leader",
            MemberRole::Voter => "voter",
            MemberRole::Learner => "learner",
        }
        .to_owned(),
        lag: member.lag,
        last_answer_ms: member.last_answer.map(|ago| u64::try_from(ago.as_millis()).unwrap_or(u64::MAX)),
        reachable: member.reachable,
        health: None,
    });
    let (cluster_version, newest_version) = group.versions();
    GroupInfo {
        cluster_version,
        newest_version,
        answered_by: status.member,
        leader: status.leader,
        term: status.term,
        last_log_index: status.last_log_index,
        applied_index: status.applied_index,
        members: members.collect(),
    }
}

/// Returns the Prometheus series with the expiry of each of this process's certificates; nothing without TLS.
pub(crate) fn certificate_metrics(state: &RestState) -> String {
    const NAME: &str = "millrace_certificate_expiry_timestamp_seconds";
    let keystores =
        [("internal", state.services.certificate_expires_at_s()), ("rest", state.options.tls.expires_at_s())];
    let line = |(keystore, at): (&str, Option<i64>)| Some(format!("{NAME}{{keystore=\"{keystore}\"}} {}\n", at?));
    let series: String = keystores.into_iter().filter_map(line).collect();
    if series.is_empty() {
        return series;
    }
    format!("# HELP {NAME} When the leader's certificate, or one of its chain, expires\n# TYPE {NAME} gauge\n{series}")
}

/// `GET /cluster/backup`.
async fn backup(State(state): State<RestState>) -> Result<Download, RestError> {
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, "attachment; filename=millrace.backup"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok(Download((headers, state.services.group().backup().await?).into_response()))
}

/// `POST /cluster/members`.
async fn add(State(state): State<RestState>, Body(member): Body<NewMember>) -> Answer<Empty> {
    if member.id == 0 {
        return Err(RestError::bad_request("member ids start at 1"));
    }
    state.services.group().add(member.id, addresses(member.rpc, member.rest)?).await?;
    Ok(Json(Empty {}))
}

/// `PUT /cluster/members/:id`.
async fn readdress(
    State(state): State<RestState>,
    Path(id): Path<String>,
    Body(stated): Body<NewAddresses>,
) -> Answer<Empty> {
    let id = path_parameter("id", &id)?;
    state.services.group().readdress(id, addresses(stated.rpc, stated.rest)?).await?;
    Ok(Json(Empty {}))
}

/// `DELETE /cluster/members/:id`.
async fn remove(State(state): State<RestState>, Path(id): Path<String>) -> Answer<Empty> {
    state.services.group().remove(path_parameter("id", &id)?).await?;
    Ok(Json(Empty {}))
}

fn addresses(rpc: String, rest: String) -> Result<MemberAddresses, RestError> {
    for address in [&rpc, &rest] {
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port.parse::<u16>());
        if !matches!(port, Some(Ok(1..))) {
            return Err(RestError::bad_request(format!("\"{address}\" is not a valid address: expected HOST:PORT")));
        }
    }
    Ok(MemberAddresses { rpc, rest })
}
