//! Makes the pod of a TaskManager from the user's template.
//!
//! Invariant: a leader replaces a pod only if its own template is different and was read later. While the JobManagers
//! are upgraded, old and new ones may lead in turn, and would otherwise undo each other's work.

use millrace_jobmanager::{DriverError, WorkerId};
use serde_json::{Map, Value, json};

use crate::answer::elements;

const CLUSTER_LABEL: &str = "millrace/cluster-id";
const HASH_ANNOTATION: &str = "millrace/template-hash";
const READ_AT_ANNOTATION: &str = "millrace/template-read-at";
/// Names the TaskManager's container, for `kubectl logs` and for us.
pub(super) const CONTAINER_ANNOTATION: &str = "kubectl.kubernetes.io/default-container";

/// The names of the TaskManager's container in a template with several. The second is Flink's.
const CONTAINER_NAMES: [&str; 2] = ["taskmanager", "flink-main-container"];

/// Flink's limit, which leaves room in a host name for the worker's id.
const CLUSTER_ID_CHARS_MAX: usize = 45;

/// What a TaskManager's pod is made of.
#[derive(Debug, Clone, Default)]
pub struct PodOptions {
    /// Distinguishes the clusters of a namespace, and begins the names of their pods.
    pub cluster_id: String,
    /// A pod in YAML or JSON; may be empty.
    pub template: String,
    /// Replaces the template's image, unless it is empty.
    pub image: String,
    /// The RPC addresses of the JobManagers.
    pub job_managers: Vec<String>,
    /// Arguments of `millrace taskmanager`. Those of the template follow them.
    pub arguments: Vec<String>,
    /// Environment variables, unless the template sets them.
    pub variables: Vec<(String, String)>,
}

#[derive(Debug)]
pub(super) struct Template {
    cluster_id: String,
    /// A pod that lacks only its name and its worker's id.
    pod: Value,
    /// The position of the TaskManager's container.
    container: usize,
    hash: String,
    read_at_ms: u64,
}

impl Template {
    pub(super) fn new(options: &PodOptions, owner: Option<Value>, now_ms: u64) -> Result<Self, DriverError> {
        check_name("kubernetes.cluster-id", &options.cluster_id, CLUSTER_ID_CHARS_MAX)?;
        let wrong = |what: String| DriverError(format!("the pod template cannot be used: {what}"));
        let (mut pod, container) = complete(options).map_err(wrong)?;
        // TaskManagers learn the JobManagers from the leader, so a larger group is no reason to replace them.
        let hash = format!("{:016x}", xxhash_rust::xxh3::xxh3_64(pod.to_string().as_bytes()));
        let peers = variable("MILLRACE_JOBMANAGER_RPC_PEERS", &options.job_managers.join(","));
        add_variable(&mut pod["spec"]["containers"][container], peers);
        let metadata = &mut pod["metadata"];
        metadata["annotations"][HASH_ANNOTATION] = json!(hash);
        metadata["annotations"][READ_AT_ANNOTATION] = json!(now_ms.to_string());
        if let Some(owner) = owner.filter(|_| metadata["ownerReferences"].is_null()) {
            metadata["ownerReferences"] = json!([owner]);
        }
        Ok(Self { cluster_id: options.cluster_id.clone(), pod, container, hash, read_at_ms: now_ms })
    }

    pub(super) fn selector(&self) -> String {
        format!("{CLUSTER_LABEL}={}", self.cluster_id)
    }

    pub(super) fn pod_name(&self, worker: &WorkerId) -> String {
        format!("{}-{worker}", self.cluster_id)
    }

    /// Returns the worker of a pod that a driver of this cluster has created.
    pub(super) fn worker_of(&self, pod: &Value) -> Option<WorkerId> {
        pod["metadata"]["annotations"][HASH_ANNOTATION].as_str()?;
        let name = pod["metadata"]["name"].as_str()?;
        Some(WorkerId(name.strip_prefix(&self.cluster_id)?.strip_prefix('-')?.to_owned()))
    }

    pub(super) fn pod(&self, worker: &WorkerId) -> Value {
        let mut pod = self.pod.clone();
        pod["metadata"]["name"] = json!(self.pod_name(worker));
        // An argument, because it overrides whatever the template says.
        if let Some(arguments) = pod["spec"]["containers"][self.container]["args"].as_array_mut() {
            arguments.extend([json!("-D"), json!(format!("taskmanager.resource-id={worker}"))]);
        }
        pod
    }

    /// Returns whether a pod is outdated.
    pub(super) fn is_newer_than(&self, pod: &Value) -> bool {
        let annotations = &pod["metadata"]["annotations"];
        let read_at_ms = annotations[READ_AT_ANNOTATION].as_str().and_then(|text| text.parse().ok());
        annotations[HASH_ANNOTATION] != self.hash && read_at_ms.unwrap_or(0) < self.read_at_ms
    }
}

/// Checks a name that becomes part of URLs and of the names of pods.
pub(super) fn check_name(option: &str, name: &str, chars_max: usize) -> Result<(), DriverError> {
    let is_valid = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && (1..=chars_max).contains(&name.len())
        && name.trim_matches('-') == name;
    let what =
        format!("{option} is \"{name}\": write 1 to {chars_max} lowercase letters and digits, with '-' between them");
    if is_valid { Ok(()) } else { Err(DriverError(what)) }
}

/// Adds to the user's template what makes it a TaskManager. Returns the pod and the position of its container.
fn complete(options: &PodOptions) -> Result<(Value, usize), String> {
    let mut stated: Value = serde_norway::from_str(&options.template).map_err(|error| error.to_string())?;
    let stated = object(&mut stated, "it")?;
    if let Some(kind) = stated.get("kind").filter(|kind| *kind != "Pod") {
        return Err(format!("its kind is {kind}, not Pod"));
    }
    if let Some(unknown) = stated.keys().find(|key| !["apiVersion", "kind", "metadata", "spec"].contains(&key.as_str()))
    {
        return Err(format!("unknown field {unknown}: expected metadata and spec"));
    }
    let (mut metadata, mut spec) =
        (stated.remove("metadata").unwrap_or_default(), stated.remove("spec").unwrap_or_default());
    object(&mut metadata, "metadata")?.retain(|key, _| !["name", "generateName", "namespace"].contains(&key.as_str()));
    object(&mut metadata["labels"], "metadata.labels")?.insert(CLUSTER_LABEL.to_owned(), json!(options.cluster_id));
    let fields = object(&mut spec, "spec")?;
    fields.insert("restartPolicy".to_owned(), json!("Never"));
    fields.entry("automountServiceAccountToken").or_insert(json!(false));
    fields.entry("enableServiceLinks").or_insert(json!(false));
    let containers = array(&mut spec["containers"], "spec.containers")?;
    if containers.is_empty() {
        containers.push(json!({}));
    }
    let named = containers.iter().position(|container| CONTAINER_NAMES.iter().any(|name| container["name"] == *name));
    let position = named.or((containers.len() == 1).then_some(0));
    let position = position.ok_or("it has several containers: name the TaskManager's container \"taskmanager\"")?;
    let container = &mut containers[position];
    complete_container(container, options)?;
    object(&mut metadata["annotations"], "metadata.annotations")?
        .insert(CONTAINER_ANNOTATION.to_owned(), container["name"].clone());
    Ok((json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}), position))
}

fn complete_container(container: &mut Value, options: &PodOptions) -> Result<(), String> {
    let fields = object(container, "the container")?;
    fields.entry("name").or_insert(json!(CONTAINER_NAMES[0]));
    // Puts the error of a TaskManager that cannot start into the pod's status.
    fields.entry("terminationMessagePolicy").or_insert(json!("FallbackToLogsOnError"));
    if !options.image.is_empty() {
        container["image"] = json!(options.image);
    }
    if !container["image"].is_string() {
        return Err("it specifies no image: add one, or set kubernetes.container.image.ref".to_owned());
    }
    let own = std::iter::once("taskmanager").chain(options.arguments.iter().map(String::as_str));
    array(&mut container["args"], "the container's args")?.splice(0..0, own.map(|argument| json!(literal(argument))));
    array(&mut container["env"], "the container's env")?;
    let address = json!({"fieldRef": {"fieldPath": "status.podIP"}});
    add_variable(container, json!({"name": "MILLRACE_TASKMANAGER_HOST", "valueFrom": address}));
    for (name, value) in &options.variables {
        add_variable(container, variable(name, value));
    }
    Ok(())
}

fn variable(name: &str, value: &str) -> Value {
    json!({"name": name, "value": literal(value)})
}

/// Keeps Kubernetes from expanding `$(NAME)` in a text.
fn literal(text: &str) -> String {
    text.replace('$', "$$")
}

/// Adds a variable that the container does not have yet.
fn add_variable(container: &mut Value, variable: Value) {
    let is_set = elements(&container["env"]).iter().any(|stated| stated["name"] == variable["name"]);
    if let Some(variables) = container["env"].as_array_mut().filter(|_| !is_set) {
        variables.push(variable);
    }
}

/// Returns a value as a map, which is created if it is missing.
fn object<'a>(value: &'a mut Value, name: &str) -> Result<&'a mut Map<String, Value>, String> {
    if value.is_null() {
        *value = json!({});
    }
    value.as_object_mut().ok_or_else(|| format!("{name} is not a map"))
}

/// Returns a value as a list, which is created if it is missing.
fn array<'a>(value: &'a mut Value, name: &str) -> Result<&'a mut Vec<Value>, String> {
    if value.is_null() {
        *value = json!([]);
    }
    value.as_array_mut().ok_or_else(|| format!("{name} is not a list"))
}
