//! `millrace cluster status`: the JobManagers and TaskManagers, each with its health.

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{GroupInfo, MemberInfo, ProcessHealth, TaskManagerInfo};
use serde::Serialize;

use crate::commands::print_json;
use crate::progress::{plural, println_stdout};

#[derive(Serialize)]
struct Status {
    #[serde(flatten)]
    group: GroupInfo,
    /// Only a leader knows them.
    taskmanagers: Option<Vec<TaskManagerInfo>>,
}

pub(super) async fn run(client: &Client, as_json: bool) -> Result<()> {
    let group = client.members().await?;
    let is_from_leader = group.leader == Some(group.answered_by);
    let list = if is_from_leader { client.task_managers().await.ok() } else { None };

    let status = Status { group, taskmanagers: list.map(|list| list.taskmanagers) };
    if as_json {
        return print_json(&status);
    }
    show(&status);
    Ok(())
}

fn show(Status { group, taskmanagers }: &Status) {
    match group.leader {
        Some(leader) => println_stdout(&format!("Member {leader} leads (term {}).", group.term)),
        None => println_stdout(&format!(
            "Member {} sees no leader: check that a majority of members are running and can reach each other.",
            group.answered_by
        )),
    }
    for member in &group.members {
        println_stdout(&line(member));
        show_problems(member.health.as_ref());
    }
    let (spoken, newest) = (group.cluster_version, group.newest_version);
    if newest > spoken {
        println_stdout(&format!("Protocol version {spoken}. It becomes {newest} once all processes are upgraded."));
    } else if spoken > 0 {
        println_stdout(&format!("Protocol version {spoken}."));
    }

    let Some(taskmanagers) = taskmanagers else { return };
    println_stdout("");
    println_stdout(&format!("{}.", plural(taskmanagers.len() as u64, "TaskManager", "TaskManagers")));
    let width = taskmanagers.iter().map(|info| info.id.len()).max().unwrap_or_default();
    for info in taskmanagers {
        println_stdout(&line_of_task_manager(info, width));
        show_problems(info.health.as_ref());
    }
}

fn line(member: &MemberInfo) -> String {
    let or_none = |address: &str| if address.is_empty() { "no address".to_owned() } else { address.to_owned() };
    let state = match (member.reachable, member.lag) {
        (Some(false), _) => "not reached".to_owned(),
        (_, Some(0)) => "up to date".to_owned(),
        (_, Some(lag)) => format!("{} behind", plural(lag, "entry", "entries")),
        _ => String::new(),
    };

    let health = if member.reachable == Some(false) { String::new() } else { summary(member.health.as_ref()) };
    format!(
        "{:<4} {:<8} {:<24} {:<24} {state:<12} {health}",
        member.id,
        member.role,
        or_none(&member.rpc),
        or_none(&member.rest)
    )
    .trim_end()
    .to_owned()
}

fn line_of_task_manager(info: &TaskManagerInfo, width: usize) -> String {
    let slots = if info.draining {
        "draining".to_owned()
    } else {
        format!("{} of {} slots free", info.free_slots, info.slots_number)
    };
    format!("{:<width$}  {slots:<20} {}", info.id, summary(info.health.as_ref())).trim_end().to_owned()
}

fn summary(health: Option<&ProcessHealth>) -> String {
    let Some(health) = health else { return String::new() };
    let storage = if health.reaches_storage { "ok" } else { "FAILS" };
    let links =
        if health.unreachable.is_empty() { "ok".to_owned() } else { format!("{} BROKEN", health.unreachable.len()) };
    let clock = health.clock_skew_ms.map(|skew_ms| format!(", clock {skew_ms:+} ms")).unwrap_or_default();
    format!("storage {storage}, links {links}{clock}")
}

fn show_problems(health: Option<&ProcessHealth>) {
    for problem in health.into_iter().flat_map(|health| &health.problems) {
        println_stdout(&format!("     {problem}."));
    }
}
