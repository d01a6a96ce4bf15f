//! `millrace runtimes`: builds the Python and JavaScript runtimes, installs them into a cluster, and lists them.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_client::api::RuntimeList;
use millrace_storage::Runtime;
use millrace_types::format_bytes;

use crate::cli::{ClusterArgs, Runtimes, RuntimesAction};
use crate::commands::build::{files, local_runtimes};
use crate::commands::{client, print_json};
use crate::progress::{Progress, explain_if_slow, println_stdout};

pub(crate) async fn run(options: Runtimes) -> Result<()> {
    match options.action {
        RuntimesAction::List { cluster } => show(&client(&cluster)?.runtimes().await?, cluster.json),
        RuntimesAction::Install { selection, cluster } => install(&selection.languages, &cluster).await,
        RuntimesAction::Build { selection, output } => build(&selection.languages, output.as_deref()),
    }
}

async fn install(languages: &[Runtime], cluster: &ClusterArgs) -> Result<()> {
    let client = client(cluster)?;
    // Report a wrong address or token before a build that may take minutes.
    client.runtimes().await?;

    let mut runtimes = Vec::new();
    for &runtime in languages {
        let language = runtime.name();
        let component = local_runtimes::obtain(Path::new("."), runtime)?;

        let progress = Progress::new(cluster.json);
        progress.set_step(format!("installing the {language} runtime"));
        let explain = || progress.note(&format!("Waiting for the cluster to compile the {language} runtime."));
        let installed = explain_if_slow(client.install_runtime(language, component.into()), explain).await;
        progress.done();
        runtimes.push(installed.with_context(|| format!("cannot install the {language} runtime"))?);
    }
    show(&RuntimeList { runtimes }, cluster.json)
}

fn build(languages: &[Runtime], output: Option<&Path>) -> Result<()> {
    for &runtime in languages {
        let component = local_runtimes::obtain(Path::new("."), runtime)?;
        if let Some(folder) = output {
            let file = folder.join(local_runtimes::file_name(runtime));
            files::write(&file, &component).with_context(|| format!("cannot write {}", file.display()))?;
        }
        println_stdout(&format!("The {} runtime is ready ({}).", runtime.name(), format_bytes(component.len() as u64)));
    }
    Ok(())
}

fn show(list: &RuntimeList, is_json: bool) -> Result<()> {
    if is_json {
        return print_json(list);
    }
    if list.runtimes.is_empty() {
        println_stdout("No runtimes. An administrator can add them with `millrace runtimes install`.");
    }

    for runtime in &list.runtimes {
        let size = format_bytes(runtime.size_bytes);
        let origin = if runtime.shipped { "shipped" } else { "installed" };
        let status = if runtime.current { "current" } else { "superseded" };
        println_stdout(&format!(
            "{:<10}  {:.12}  SDK {}  {size:>9}  {origin:<9}  {status}",
            runtime.language, runtime.digest, runtime.sdk_version
        ));
    }
    Ok(())
}
