//! Fuzz targets for what describes a job: its graph, the options of its connectors, and the bodies of requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use millrace_client::api;
use millrace_connector_api::{AccessPolicy, Endpoints};
use millrace_connector_registry::{connectors, operator, sink, source};
use millrace_graph::{GraphContext, GraphLimits, JobGraph, NativeConnector, SlotSharing, StreamGraph};
use millrace_types::Quota;

/// Plans a graph, given as JSON. An accepted graph must have each operator in one vertex.
pub fn graph(bytes: &[u8]) {
    let Ok(graph) = serde_json::from_slice::<StreamGraph>(bytes) else { return };
    let components = &BTreeSet::from(["main".to_owned(), "other".to_owned()]);
    let limits = GraphLimits::default();
    let context = GraphContext { limits, components, entry_component: Some("main"), default_parallelism: 2 };
    let planned = match JobGraph::build(&graph, &context) {
        Ok(planned) => planned,
        Err(error) => return assert!(!error.to_string().is_empty()),
    };
    assert_eq!(planned.vertices.iter().map(|vertex| vertex.nodes.len()).sum::<usize>(), graph.nodes.len());
    assert_eq!(planned.sinks_first().len(), planned.vertices.len());
    assert!(SlotSharing::of(&planned).required_slots() <= limits.subtasks_max);
}

/// Parses and checks options as those of every connector. This includes patterns of files and templates of URLs.
/// Checks contact no service, and these connectors may reach no file.
pub fn connector_options(bytes: &[u8]) {
    static NAMES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
        millrace_connector_registry::register(&[
            millrace_connector_iceberg::CONNECTORS,
            millrace_connector_kafka::CONNECTORS,
            millrace_connector_postgres::CONNECTORS,
        ]);
        connectors().iter().map(|connector| connector.name.to_string()).collect()
    });
    let Ok(options) = std::str::from_utf8(bytes) else { return };
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().build() else { return };
    let policy = AccessPolicy { endpoints: Endpoints::unrestricted(), ..AccessPolicy::none() };
    for name in NAMES.iter() {
        let connector = NativeConnector { connector: name.clone(), options: options.to_owned() };
        let _any_answers = (
            source(&connector).and_then(|source| runtime.block_on(source.check(&policy))),
            sink(&connector).and_then(|sink| runtime.block_on(sink.check(&policy))),
            operator(&connector).and_then(|operator| operator.check(&policy)),
        );
    }
}

/// Parses JSON as the body of every request that has one.
pub fn json_body(bytes: &[u8]) {
    macro_rules! parse_as {
        ($($body:ty),*) => { $(let _any_answer = serde_json::from_slice::<$body>(bytes);)* };
    }
    parse_as!(
        api::CheckpointTriggerRequest,
        api::ClientHeartbeat,
        api::DisposalRequest,
        api::NewAddresses,
        api::NewMember,
        api::NewTenant,
        api::NewToken,
        api::PlanRequest,
        api::ProviderCode,
        api::ProviderSignIn,
        api::ResourceRequirements,
        api::RunRequest,
        api::SavepointTriggerRequest,
        api::SignIn,
        api::SqlRequest,
        api::StopRequest,
        api::StreamSettings,
        api::TenantChange,
        api::TenantGrants,
        api::UpgradeRequest,
        api::Webhook,
        BTreeMap<Quota, Option<u64>>
    );
}
