//! `millrace runtimes`: builds the Python and JavaScript runtimes, installs them into a cluster, and lists them.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::api::RuntimeList;
use millrace_storage::Runtime;
use millrace_types::format_bytes;

use crate::cli::{ClusterArgs, OfferedPackage, Runtimes, RuntimesAction, Selection};
use crate::commands::build::{files, local_runtimes, offered};
use crate::commands::{client, print_json};
use crate::progress::{Progress, explain_if_slow, println_stdout};

pub(crate) async fn run(options: Runtimes) -> Result<()> {
    match options.action {
        RuntimesAction::List { cluster } => show(&client(&cluster)?.runtimes().await?, cluster.json),
        RuntimesAction::Install { selection, cluster } => install(&selection, &cluster).await,
        RuntimesAction::Build { selection, output } => build(&selection, output.as_deref()),
    }
}

/// Returns the packages that the Python runtime is to include.
fn packages_of(selection: &Selection) -> Result<Vec<OfferedPackage>> {
    let packages = selection.packages();
    let has_python = selection.languages.contains(&Runtime::Python);
    ensure!(has_python || packages.is_empty(), "--with adds packages to the Python runtime: also select python");
    Ok(packages)
}

fn obtain(runtime: Runtime, packages: &[OfferedPackage]) -> Result<Vec<u8>> {
    if runtime == Runtime::Python && !packages.is_empty() {
        return local_runtimes::with_packages(Path::new("."), packages);
    }
    local_runtimes::obtain(Path::new("."), runtime)
}

async fn install(selection: &Selection, cluster: &ClusterArgs) -> Result<()> {
    let packages = packages_of(selection)?;
    let client = client(cluster)?;
    // Report a wrong address or token before a build that may take minutes.
    client.runtimes().await?;

    let mut runtimes = Vec::new();
    for &runtime in &selection.languages {
        let language = runtime.name();
        let component = obtain(runtime, &packages)?;

        let progress = Progress::new(cluster.json);
        progress.set_step(format!("installing the {language} runtime"));
        let explain = || progress.note(&format!("Waiting for the cluster to compile the {language} runtime."));
        let installed = explain_if_slow(client.install_runtime(language, component.into()), explain).await;
        progress.done();
        runtimes.push(installed.with_context(|| format!("cannot install the {language} runtime"))?);
    }
    show(&RuntimeList { runtimes }, cluster.json)
}

fn build(selection: &Selection, output: Option<&Path>) -> Result<()> {
    let packages = packages_of(selection)?;
    if packages.is_empty() && selection.languages.contains(&Runtime::Python) && offered::deselect()? {
        println_stdout("This machine's python runtime no longer has the packages of an earlier --with.");
    }

    for &runtime in &selection.languages {
        let component = obtain(runtime, &packages)?;
        if runtime == Runtime::Python && !packages.is_empty() {
            offered::select(&component)?;
        }

        if let Some(folder) = output {
            let file = folder.join(local_runtimes::file_name(runtime));
            files::write(&file, &component).with_context(|| format!("cannot write {}", file.display()))?;
        }
        println_stdout(&format!("The {} runtime is ready ({}).", runtime.name(), format_bytes(component.len() as u64)));
    }

    if !packages.is_empty() {
        let releases: Vec<_> = packages.iter().map(|package| format!("{} {}", package.name, package.version)).collect();
        println_stdout(&format!(
            "The python runtime has {}. `millrace standalone` uses it from its next start. For a running cluster, run \
             `millrace runtimes install python`.",
            releases.join(", ")
        ));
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
