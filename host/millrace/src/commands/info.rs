//! `millrace info`: shows a bundle's manifest and plan, or describes a WASI program, without a cluster.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::api::PlanResponse;
use millrace_connector_api::AccessPolicy;
use millrace_graph::{JobGraph, NodeKind, SlotSharing};
use millrace_jobmanager::{InstanceQuotas, PlanInput, Planner, inspect_components, now};
use millrace_protocol::OwnFolder;
use millrace_rest::plan_of;
use millrace_sandbox::{ProgramInfo, describe_program, is_program};
use millrace_storage::Bundle;
use millrace_types::{JobEnvironment, JobId, SandboxLimits, TenantId, Warning, format_bytes};
use serde_json::json;

use crate::cli::Info;
use crate::commands::build::local_runtimes;
use crate::commands::uploading::pack;
use crate::commands::{offline, print_json};
use crate::programs::job_arguments;
use crate::progress::{Progress, explain_if_slow, plural, println_stdout};

/// How many of a program's files are listed. A standard library has thousands.
const LISTED_FILES_MAX: usize = 20;

pub(crate) async fn run(options: Info) -> Result<()> {
    let (mut bundle, mut warnings) = pack(&options.bundle, &[])?;
    let as_uploaded = bundle.clone();
    local_runtimes::add_to(&mut bundle)?;
    warnings.extend(inspect_components(&bundle)?.into_iter().map(|warning| warning.text));
    Progress::new(true).warnings(&warnings);

    // A program has no plan until the arguments name its input.
    let entry = bundle.manifest.builder().and_then(|name| bundle.components.get(name));
    if let Some(program) = entry.filter(|entry| options.args.is_empty() && is_program(&entry.bytes)) {
        return show_program(&bundle, &describe_program(&program.bytes)?, options.json);
    }

    let (_cache, sandbox) = offline::sandbox()?;
    let planner = Planner::new(sandbox.clone(), SandboxLimits::default()).offline();
    let args = job_arguments(&options.bundle, &options.args, &std::env::current_dir()?);
    let tenant = TenantId::default_tenant();
    let builder = match entry {
        Some(component) => {
            let explain = || {
                if !options.json {
                    eprintln!("Compiling the bundle. Later commands reuse the compiled code.");
                }
            };
            let compiling = local_runtimes::compile(&sandbox, &component.digest, component.bytes.clone());
            Some(explain_if_slow(compiling, explain).await?)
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
    let env =
        JobEnvironment { variables: options.variables.to_map(), deployed_at: Some(now()), ..JobEnvironment::default() };
    let input = PlanInput {
        env,
        policy: &policy,
        quotas: InstanceQuotas::default(),
        manifest: &bundle.manifest,
        components: &components,
        builder: builder.as_ref(),
        programs: &programs,
    };
    let plan = planner.plan(input, &args, options.parallelism).await?;
    Progress::new(true).warnings(&Warning::texts(&plan.warnings));

    if options.json {
        let plan = plan_of(&plan.job_graph, JobId::from_bytes([0; 16]), &plan.stream_graph.name);
        return print_json(&PlanResponse { plan });
    }
    describe_bundle(&as_uploaded);
    describe_graph(&plan.job_graph);
    Ok(())
}

fn show_program(bundle: &Bundle, program: &ProgramInfo, is_json: bool) -> Result<()> {
    let format = if program.is_component { "component" } else { "core module" };
    if is_json {
        let files: BTreeMap<_, _> = program.files.iter().cloned().collect();
        return print_json(&json!({
            "program": {
                "name": bundle.manifest.application.name,
                "format": format,
                "command": program.is_command,
                "numeric-exports": program.numeric_exports,
                "missing-imports": program.missing_imports,
                "files": files,
            }
        }));
    }

    describe_bundle(bundle);
    let kind = if program.is_command { "WASI program" } else { "library" };
    println_stdout(&format!("Kind         {kind} ({format})"));
    if !program.numeric_exports.is_empty() {
        println_stdout(&format!("Functions    {} (for SQL's CREATE FUNCTION)", program.numeric_exports.join(", ")));
    }
    if !program.missing_imports.is_empty() {
        println_stdout(&format!("Missing      {}", program.missing_imports.join(", ")));
    }

    for (path, bytes) in program.files.iter().take(LISTED_FILES_MAX) {
        println_stdout(&format!("File         /{path} ({})", format_bytes(*bytes)));
    }
    if program.files.len() > LISTED_FILES_MAX {
        println_stdout(&format!("             and {} more; --json lists all", program.files.len() - LISTED_FILES_MAX));
    }

    if program.is_command {
        println_stdout("Plan         depends on the run: add `-- --from INPUT --to OUTPUT` to see it");
    }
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
    for (name, runtime) in local_runtimes::thin_components(bundle) {
        println_stdout(&format!("Runtime      {} for {name}, supplied by the cluster", runtime.name()));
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
