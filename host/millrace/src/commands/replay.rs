//! `millrace replay`: makes a captured call in a sandbox on this machine. The code gets no network, and only the
//! variables of the capture and of `--env`.

mod host;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use millrace_graph::{GuestCode, StreamGraph};
use millrace_inspect::{Capture, CapturedCall};
use millrace_sandbox::{GuestEnvironment, GuestError, OpenSpec, OperatorInstance, OperatorSpec};
use millrace_sdk::testing::{ReplayHost, Replayed};
use millrace_types::{
    BATCH_BYTES, Digest, Failure, NodeId, RECORD_BYTES_MAX, STATE_CACHE_BYTES, SandboxLimits, TimerClock, Timestamp,
};

use crate::cli::Replay;
use crate::commands::build::local_runtimes;
use crate::commands::offline;
use crate::commands::uploading::pack;
use crate::progress::{Progress, print_json_text, println_stdout};
use host::Adapter;

pub(crate) async fn run(options: Replay) -> Result<()> {
    let unreadable = || format!("cannot read {}", options.file.display());
    let file = Bytes::from(std::fs::read(&options.file).with_context(unreadable)?);
    let (mut capture, component) = Capture::read(&file).with_context(unreadable)?;
    let (digest, bytes) = match &options.bundle {
        Some(path) => {
            let (mut bundle, _) = pack(path, &options.attach)?;
            local_runtimes::add_to(&mut bundle)?;

            let mut components = bundle.components;
            let only = (components.len() == 1).then(|| components.pop_first()).flatten().map(|(_, only)| only);
            let found = only.or_else(|| components.remove(&capture.component));
            let found = found.with_context(|| format!("the bundle has no component \"{}\"", capture.component))?;
            (found.digest, found.bytes)
        }
        None => {
            ensure!(
                !component.is_empty(),
                "the capture file does not include the job's code: pass a bundle with --bundle"
            );
            (capture.digest.parse::<Digest>().with_context(unreadable)?, file.slice_ref(component))
        }
    };
    let progress = Progress::new(options.json);
    progress.set_step("compiling the component");
    let (_cache, sandbox) = offline::sandbox()?;
    let compiled = local_runtimes::compile(&sandbox, &digest, bytes).await;
    progress.done();
    let compiled = compiled?;
    progress.warn(&format!("Operator \"{}\" receives the record {}", capture.operators[0].name, capture.record));
    if capture.had_grants {
        progress.warn(
            "The job had access to HTTP or environment variables. The replay does not, so the code may behave \
             differently. Set variables with --env.",
        );
    }
    if capture.had_secrets {
        progress.warn(
            "The capture lacks the job's secrets, so the code may behave differently. Set their variables with --env.",
        );
    }
    if capture.is_partial {
        progress.warn("The capture has only part of this key's state, including everything that the failed call read.");
    }

    let environment = Arc::new(environment_of(&capture, options.variables.to_map()));
    let mut graph = StreamGraph { name: String::new(), nodes: Vec::new(), edges: Vec::new() };
    if compiled.info().exports_program {
        let args = compiled.builder_args(&capture.args, capture.operators.iter().map(|it| it.config.as_str()));
        let built = sandbox.build_job(&compiled, &args, capture.default_parallelism, Arc::clone(&environment)).await;
        graph = built.map_err(Failure::from)?.graph;
        let nodes: Vec<_> = graph.nodes.iter().map(|node| (&*node.uid, &*node.name)).collect();
        capture.locate(&nodes).map_err(|error| anyhow!("{error}"))?;
    }

    let host = Box::new(Adapter { host: ReplayHost::new(capture.clone()), environment, rejection: None });
    let mut instance = sandbox.open(&compiled, spec_of(&capture), host).await.map_err(Failure::from)?;
    let states = instance.states().to_vec();
    instance.host_mut().restore(states)?;
    call(&mut instance, &capture).await.map_err(|error| instance.host_mut().explain(error))?;
    show(&instance.host_mut().outcome(&graph)?, options.json)
}

/// Returns the environment of the captured call, with the variables that the user has set for the replay.
fn environment_of(capture: &Capture, stated: BTreeMap<String, String>) -> GuestEnvironment {
    let mut stand_ins = capture.stand_ins.clone();
    stand_ins.retain(|name, _| !stated.contains_key(name));

    let mut variables = capture.variables.clone();
    variables.extend(stated);

    let arguments = capture.secret_arguments.clone();
    GuestEnvironment { variables, arguments, stand_ins, deployed_at: capture.deployed_at_ms.map(Timestamp) }
}

fn spec_of(capture: &Capture) -> OpenSpec {
    let operators = capture.operators.iter().cloned().map(|operator| OperatorSpec {
        node: NodeId(operator.node),
        uid: operator.uid,
        name: operator.name,
        code: GuestCode { component: operator.component, function: operator.function, config: operator.config },
        watermark: operator.watermark,
    });
    OpenSpec {
        args: capture.args.clone(),
        default_parallelism: capture.default_parallelism,
        graph_digest: None,
        operators: operators.collect(),
        subtask: capture.subtask,
        parallelism: capture.parallelism,
        max_parallelism: capture.max_parallelism,
        batch_bytes: BATCH_BYTES,
        record_bytes_max: RECORD_BYTES_MAX,
        state_cache_bytes: STATE_CACHE_BYTES,
        limits: SandboxLimits {
            memory_bytes_max: capture.limits.memory_bytes_max,
            call_deadline_ms: capture.limits.call_deadline_ms,
            output_bytes_per_call_max: capture.limits.output_bytes_per_call_max,
            ..SandboxLimits::default()
        },
    }
}

async fn call(instance: &mut OperatorInstance<Adapter>, capture: &Capture) -> Result<(), GuestError> {
    let node = NodeId(capture.operators[0].node);
    match &capture.call {
        CapturedCall::Process { port, batch } => instance.process(node, *port, &batch.0).await?,
        CapturedCall::Timers { is_event_time, watermark, due } => {
            let clock = if *is_event_time { TimerClock::EventTime } else { TimerClock::ProcessingTime };
            instance.timers(node, clock, *watermark, &due.0).await?;
        }
    }
    instance.pre_barrier().await?;
    instance.flush().await
}

fn show(Replayed { output, state, timers, .. }: &Replayed, json: bool) -> Result<()> {
    if json {
        let output = serde_json::to_string(output)?;
        print_json_text(&format!(
            r#"{{"output":{output},"state":[{}],"timers":[{}]}}"#,
            state.join(","),
            timers.join(",")
        ));
        return Ok(());
    }
    println_stdout("The call succeeded.");
    for (label, lines) in [("output", output), ("state", state), ("timer", timers)] {
        lines.iter().for_each(|line| println_stdout(&format!("{label:<7}{line}")));
    }
    Ok(())
}
