//! `millrace info`: shows a bundle's manifest and plan, without a cluster.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::api::PlanResponse;
use millrace_connector_api::AccessPolicy;
use millrace_graph::{JobGraph, NodeKind, SlotSharing};
use millrace_jobmanager::{InstanceQuotas, PlanInput, Planner};
use millrace_protocol::OwnFolder;
use millrace_rest::plan_of;
use millrace_sandbox::is_program;
use millrace_storage::Bundle;
use millrace_types::{JobId, SandboxLimits, TenantId, format_bytes};

use crate::cli::Info;
use crate::commands::uploading::pack;
use crate::commands::{offline, print_json};
use crate::programs::job_arguments;
use crate::progress::{explain_if_slow, plural, println_stdout};

pub(crate) async fn run(options: Info) -> Result<()> {
    let (bundle, _) = pack(&options.bundle, &[])?;
    let (_cache, sandbox) = offline::sandbox()?;
    let planner = Planner::new(sandbox.clone(), SandboxLimits::default()).offline();
    let args = job_arguments(&options.bundle, &options.args, &std::env::current_dir()?);
    let tenant = TenantId::default_tenant();
    let builder = match bundle.manifest.builder().and_then(|name| bundle.components.get(name)) {
        Some(component) => {
            let explain = || {
                if !options.json {
                    eprintln!("Compiling the bundle. Later commands reuse the compiled code.");
                }
            };
            Some(explain_if_slow(sandbox.compile(&tenant, &component.digest, component.bytes.clone()), explain).await?)
        }
        None => None,
    };
    let mut programs = BTreeMap::new();
    for (name, program) in bundle.components.iter().filter(|(_, component)| is_program(&component.bytes)) {
        programs.insert(name.clone(), sandbox.compile(&tenant, &program.digest, program.bytes.clone()).await?);
    }

    let components = bundle.components.iter().map(|(name, component)| (name.clone(), component.digest)).collect();
    // Planning runs locally with the user's own permissions, and the working folder stands in for the tenant's.
    let own = OwnFolder { path: std::env::current_dir()?.to_string_lossy().into_owned(), is_stored: false };
    let policy =
        AccessPolicy { files: AccessPolicy::unrestricted().files.with_own(Some(&own)), ..AccessPolicy::unrestricted() };
    let input = PlanInput {
        policy: &policy,
        quotas: InstanceQuotas::default(),
        manifest: &bundle.manifest,
        components: &components,
        builder: builder.as_ref(),
        programs: &programs,
    };
    let plan = planner.plan(input, &args, options.parallelism).await?;
    if options.json {
        let plan = plan_of(&plan.job_graph, JobId::from_bytes([0; 16]), &plan.stream_graph.name);
        return print_json(&PlanResponse { plan });
    }
    describe_bundle(&bundle);
    describe_graph(&plan.job_graph);
    Ok(())
}

fn describe_bundle(bundle: &Bundle) {
    let application = &bundle.manifest.application;
    println_stdout(&format!("Application  {} {}", application.name, application.version));
    println_stdout(&format!("Bundle       {} ({})", bundle.digest, format_bytes(bundle.bytes.len() as u64)));
    for (name, component) in &bundle.components {
        let entry = if application.entry.as_deref() == Some(name) { ", entry" } else { "" };
        println_stdout(&format!("Component    {name} ({}{entry})", format_bytes(component.bytes.len() as u64)));
    }
    let asked = &bundle.manifest.capabilities;
    for (what, names) in [("environment", &asked.env), ("HTTP", &asked.http), ("sockets", &asked.sockets)] {
        if !names.is_empty() {
            println_stdout(&format!("Requests     {what}: {}", names.join(", ")));
        }
    }
}

fn describe_graph(graph: &JobGraph) {
    let slots = SlotSharing::of(graph).required_slots();
    let vertices = plural(graph.vertices.len() as u64, "vertex", "vertices");
    println_stdout(&format!("Plan         {vertices}, {}", plural(u64::from(slots), "slot", "slots")));
    for (index, vertex) in graph.vertices.iter().enumerate() {
        println_stdout("");
        println_stdout(&format!("  {} (parallelism {})", vertex.name, vertex.parallelism));
        for (_, node) in &vertex.nodes {
            let by = match &node.kind {
                NodeKind::Source(code) | NodeKind::Operator(code) => {
                    code.component.clone().unwrap_or_else(|| "entry component".to_owned())
                }
                NodeKind::NativeSource(native) | NodeKind::NativeSink(native) | NodeKind::NativeOperator(native) => {
                    format!("native {}", native.connector)
                }
            };
            println_stdout(&format!("    {} · uid {} · {by}", node.name, node.uid));
        }
        for edge in graph.edges.iter().filter(|edge| edge.source_vertex == index) {
            println_stdout(&format!("    → {} by {}", graph.vertices[edge.target_vertex].name, edge.partitioning));
        }
    }
}
