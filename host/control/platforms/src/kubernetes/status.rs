//! Reads from a pod why it does not run yet, or why it has ended.

use std::time::Duration;

use millrace_jobmanager::WorkerStatus;
use serde_json::Value;

use super::template::CONTAINER_ANNOTATION;
use crate::answer::{elements, one_line};

pub(super) fn of(pod: &Value, outdated: bool) -> WorkerStatus {
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let says = |what: String| format!("the pod {name} {what}");
    let status = &pod["status"];
    let main = main_container(pod);
    let state = main.map_or(&Value::Null, |container| &container["state"]);
    let disruption = condition(pod, "DisruptionTarget", "True").map(|why| format!("was evicted{}", reason(why)));
    // A sidecar may keep the pod running after the TaskManager has ended.
    let has_ended = has_failed(pod) || status["phase"] == "Succeeded" || state["terminated"].is_object();
    if has_ended {
        let of_pod = status["reason"].is_string().then(|| format!("has failed{}", reason(status)));
        let of_container = || state["terminated"].is_object().then(|| exit(&state["terminated"]));
        let of_init = || {
            let mut ends = elements(&status["initContainerStatuses"]).iter().map(|init| &init["state"]["terminated"]);
            ends.find(|end| end.is_object() && end["exitCode"] != 0)
                .map(|end| format!("has an init container that {}", exit(end)))
        };
        let deleted = grace_period(pod).map(|_| "was deleted".to_owned());
        let what = of_pod.or(disruption).or(deleted).or_else(of_container).or_else(of_init);
        let what = says(what.unwrap_or_else(|| "has ended".to_owned()));
        // Whoever deletes a pod expects its end.
        return if grace_period(pod).is_some() { WorkerStatus::Terminating(what) } else { WorkerStatus::Ended(what) };
    }
    if grace_period(pod).is_some() {
        return WorkerStatus::Terminating(says(disruption.unwrap_or_else(|| "was deleted".to_owned())));
    }
    let pending = (!state["running"].is_object()).then(|| says(format!("is pending{}", obstacle(pod))));
    WorkerStatus::Live { pending, outdated }
}

fn main_container(pod: &Value) -> Option<&Value> {
    let name = &pod["metadata"]["annotations"][CONTAINER_ANNOTATION];
    elements(&pod["status"]["containerStatuses"]).iter().find(|container| container["name"] == *name)
}

/// The kubelet reports a container's end before it changes the phase, and a sidecar keeps the phase `Running`.
pub(super) fn has_failed(pod: &Value) -> bool {
    let code = main_container(pod).and_then(|main| main["state"]["terminated"]["exitCode"].as_i64());
    pod["status"]["phase"] == "Failed" || code.is_some_and(|code| code != 0)
}

/// Returns the grace period of a pod that is being deleted.
pub(super) fn grace_period(pod: &Value) -> Option<Duration> {
    let metadata = &pod["metadata"];
    let seconds = metadata["deletionGracePeriodSeconds"].as_u64().unwrap_or(0).min(u64::from(u32::MAX));
    metadata["deletionTimestamp"].is_string().then(|| Duration::from_secs(seconds))
}

fn condition<'a>(pod: &'a Value, kind: &str, status: &str) -> Option<&'a Value> {
    elements(&pod["status"]["conditions"]).iter().find(|found| found["type"] == kind && found["status"] == status)
}

fn obstacle(pod: &Value) -> String {
    let containers =
        ["initContainerStatuses", "containerStatuses"].iter().flat_map(|key| elements(&pod["status"][key]));
    let waiting = containers.map(|container| &container["state"]["waiting"]).filter(|waiting| waiting.is_object());
    let telling = waiting.min_by_key(|waiting| !waiting["message"].is_string());
    condition(pod, "PodScheduled", "False").or(telling).map(reason).unwrap_or_default()
}

/// Returns the fields `reason` and `message`, each after a colon.
fn reason(of: &Value) -> String {
    let texts = ["reason", "message"].iter().filter_map(|field| of[field].as_str());
    texts.flat_map(|text| [": ".to_owned(), one_line(text)]).collect()
}

fn exit(terminated: &Value) -> String {
    let (code, message) = (&terminated["exitCode"], terminated["message"].as_str().unwrap_or_default());
    match terminated["reason"].as_str() {
        Some("OOMKilled") => "was OOMKilled: raise its memory limit, or give it fewer slots".to_owned(),
        // The message is the end of the log, which may be about other tenants. Only a fatal error is shown.
        Some("Error" | "Completed") | None => match message.lines().rfind(|line| line.starts_with("error: ")) {
            Some(error) => format!("exited with code {code}: {}", one_line(error)),
            None => format!("exited with code {code}"),
        },
        Some(_) => format!("exited with code {code}{}", reason(terminated)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_running_pod_has_failed_if_its_task_manager_has() {
        let pod = |name: &str, code: i64| {
            let ended = json!({ "name": name, "state": { "terminated": { "exitCode": code } } });
            let metadata = json!({ "annotations": { CONTAINER_ANNOTATION: "main" } });
            json!({ "metadata": metadata, "status": { "phase": "Running", "containerStatuses": [ended] } })
        };
        let failed = [pod("main", 137), pod("main", 0), pod("sidecar", 1)].map(|pod| has_failed(&pod));
        assert_eq!(failed, [true, false, false]);
    }
}
