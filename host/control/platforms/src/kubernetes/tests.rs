//! What a real cluster shows too slowly or too seldom. `just acceptance kubernetes` runs the driver against one.

use std::collections::HashMap;
use std::sync::Arc;

use axum::extract::Query;
use axum::http::HeaderMap;
use axum::{Json, Router, routing};
use serde_json::json;

use super::*;

fn options(template: &str) -> PodOptions {
    PodOptions {
        cluster_id: "a".to_owned(),
        template: template.to_owned(),
        image: "m:1".to_owned(),
        ..PodOptions::default()
    }
}

fn worker(id: &str) -> WorkerId {
    WorkerId(id.to_owned())
}

fn driver(url: &str) -> (KubernetesDriver, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("token"), "first\n").unwrap();
    let access = ApiAccess { url: url.to_owned(), namespace: "n".to_owned(), credentials: folder.path().into() };
    (KubernetesDriver::new(access, &options("")).unwrap(), folder)
}

fn pod(driver: &KubernetesDriver, id: &str, status: Value) -> Value {
    let mut pod = driver.template.pod(&worker(id));
    pod["status"] = status;
    pod
}

fn in_state(phase: &str, state: &Value) -> Value {
    json!({"phase": phase, "containerStatuses": [{"name": "taskmanager", "state": state}]})
}

#[test]
fn the_template_keeps_its_sidecars_variables_and_arguments() {
    let template = "
        metadata: {name: ignored, labels: {team: data}}
        spec:
          restartPolicy: Always
          containers:
            - {name: proxy, image: proxy}
            - {name: flink-main-container, args: [--file-root, /data], env: [{name: A, value: mine}]}";
    let variables = [("A", "leader's"), ("B", "$(A) $$")].map(|(name, value)| (name.to_owned(), value.to_owned()));
    let options = PodOptions { variables: variables.into(), job_managers: vec!["j:1".to_owned()], ..options(template) };
    let pod = Template::new(&options, None, 1).unwrap().pod(&worker("w-1"));
    assert_eq!(pod["metadata"]["name"], "a-w-1");
    assert_eq!(pod["metadata"]["labels"], json!({"team": "data", "millrace/cluster-id": "a"}));
    assert_eq!(pod["spec"]["restartPolicy"], "Never");
    assert_eq!(pod["spec"]["containers"][0], json!({"name": "proxy", "image": "proxy"}));
    let main = &pod["spec"]["containers"][1];
    assert_eq!(main["args"], json!(["taskmanager", "--file-root", "/data", "-D", "taskmanager.resource-id=w-1"]));
    let values: Vec<_> = main["env"].as_array().unwrap().iter().filter_map(|found| found["value"].as_str()).collect();
    assert_eq!(values, ["mine", "$$(A) $$$$", "j:1"]);
}

#[test]
fn a_template_that_cannot_work_is_refused_with_the_reason() {
    for (template, reason) in [
        ("kind: Deployment", "not Pod"),
        ("containers: []", "unknown field containers"),
        ("- a", "it is not a map"),
        ("spec: [", "line"),
        ("metadata: {labels: x}", "metadata.labels"),
        ("spec: {containers: [x]}", "the container is not a map"),
        ("spec: {containers: [{name: a}, {name: b}]}", "several containers"),
        ("spec: {containers: [{env: {A: b}}]}", "env is not a list"),
    ] {
        let error = Template::new(&options(template), None, 1).unwrap_err().0;
        assert!(error.contains(reason), "{template}: {error}");
    }
    assert!(
        Template::new(&PodOptions { image: String::new(), ..options("") }, None, 1).unwrap_err().0.contains("image")
    );
    for id in ["", "A", "a,b", "-a", &"a".repeat(46)] {
        let error = Template::new(&PodOptions { cluster_id: id.to_owned(), ..options("") }, None, 1).unwrap_err();
        assert!(error.0.contains("kubernetes.cluster-id"), "{error}");
    }
}

#[test]
fn only_a_later_and_different_template_outdates_a_pod() {
    let at = |options: &PodOptions, ms| Template::new(options, None, ms).unwrap();
    let pod = at(&options(""), 10).pod(&worker("w"));
    let other_image = PodOptions { image: "m:2".to_owned(), ..options("") };
    assert!(at(&other_image, 11).is_newer_than(&pod));
    assert!(!at(&other_image, 9).is_newer_than(&pod));
    assert!(!at(&PodOptions { job_managers: vec!["more:1".to_owned()], ..options("") }, 11).is_newer_than(&pod));
}

#[test]
fn the_end_of_a_pod_is_explained_without_its_log() {
    let (driver, _folder) = driver("http://unused");
    let end = |status| match status::of(&pod(&driver, "w", status), false) {
        WorkerStatus::Ended(reason) => reason,
        other => panic!("{other:?}"),
    };
    let exited = |message| json!({"terminated": {"reason": "Error", "exitCode": 1, "message": message}});
    let fatal = in_state("Failed", &exited("job of another tenant\nerror: no disk\n"));
    assert_eq!(end(fatal), "the pod a-w exited with code 1: error: no disk");
    // A sidecar still runs.
    assert_eq!(end(in_state("Running", &exited("job of another tenant"))), "the pod a-w exited with code 1");
    let evicted = json!({"phase": "Failed", "reason": "Evicted", "message": "The node was low on\nmemory."});
    assert_eq!(end(evicted), "the pod a-w has failed: Evicted: The node was low on memory.");
    let init = json!({"phase": "Failed", "initContainerStatuses": [{"state": exited("")}]});
    assert_eq!(end(init), "the pod a-w has an init container that exited with code 1");
}

#[tokio::test(start_paused = true)]
async fn the_newest_failed_pods_are_kept_for_a_while() {
    let (driver, _folder) = driver("http://unused");
    let mut pods = vec![pod(&driver, "done", json!({"phase": "Succeeded"}))];
    let mut useless = Vec::new();
    for id in ["w-9", "w-10", "w-11", "w-12"] {
        pods.push(pod(&driver, id, json!({"phase": "Failed"})));
        tokio::time::advance(Duration::from_secs(1)).await;
        useless = driver.read(&pods).1;
    }
    assert_eq!(useless, [worker("done"), worker("w-9")]);
    tokio::time::advance(FAILED_KEPT_FOR).await;
    assert_eq!(driver.read(&pods).1.len(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_pod_on_a_dead_node_is_not_waited_for_forever() {
    let (driver, _folder) = driver("http://unused");
    let mut stuck = pod(&driver, "w", in_state("Running", &json!({"running": {}})));
    stuck["metadata"]["deletionTimestamp"] = json!("2030-01-01T00:00:00Z");
    stuck["metadata"]["deletionGracePeriodSeconds"] = json!(30);
    let pods = [stuck];
    assert!(matches!(driver.read(&pods).0[&worker("w")], WorkerStatus::Terminating(_)));
    tokio::time::advance(Duration::from_secs(31) + STUCK_AFTER).await;
    assert!(matches!(driver.read(&pods).0[&worker("w")], WorkerStatus::Ended(_)));
}

#[tokio::test]
async fn all_pages_are_read_with_the_token_of_the_moment() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (driver, folder) = driver(&format!("http://{}", listener.local_addr().unwrap()));
    let pages = [pod(&driver, "w-1", json!({})), pod(&driver, "w-2", json!({}))];
    let tokens = Arc::new(Mutex::new(Vec::new()));
    let presented = Arc::clone(&tokens);
    let list = move |headers: HeaderMap, Query(query): Query<HashMap<String, String>>| {
        presented.lock().unwrap().push(headers["authorization"].to_str().unwrap().to_owned());
        let (pod, next) = if query["continue"] == "a+b=" { (&pages[1], "") } else { (&pages[0], "a+b=") };
        // Somebody has put our label on a pod of theirs.
        let foreign = json!({"metadata": {"name": "a-debug"}});
        std::future::ready(Json(json!({"kind": "PodList", "metadata": {"continue": next}, "items": [pod, foreign]})))
    };
    let routes = Router::new().route("/api/v1/namespaces/n/pods", routing::get(list));
    tokio::spawn(async { axum::serve(listener, routes).await });
    assert_eq!(driver.workers().await.unwrap().into_keys().collect::<Vec<_>>(), [worker("w-1"), worker("w-2")]);
    std::fs::write(folder.path().join("token"), "second").unwrap();
    driver.workers().await.unwrap();
    assert_eq!(*tokens.lock().unwrap(), ["Bearer first", "Bearer first", "Bearer second", "Bearer second"]);
    driver.stop(&worker("gone")).await.unwrap();
    assert!(driver.start(&worker("w-3")).await.unwrap_err().0.contains("405"));
}
