//! The named jobs of a recorded cluster keep their histories and their state, and can be changed.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::api::{
    DeploymentChange, DeploymentList, DeploymentStatus, DeploymentVersion, DeploymentVersions, VersionOutcome,
};
use millrace_tests::answer::Answer;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};

use super::cluster::{PLACE, Upgraded, output, program, tallied_rows};

/// Returns the status with which a name is listed.
async fn status(cluster: &Upgraded, query: &str, name: &str) -> Result<Option<DeploymentStatus>> {
    let listed: DeploymentList = cluster.get(&format!("/deployments{query}")).await?.parsed()?;
    Ok(listed.deployments.iter().find(|deployment| deployment.name == name).map(|deployment| deployment.status))
}

/// Returns the versions of a deployment, oldest first.
async fn history(cluster: &Upgraded, name: &str) -> Result<Vec<DeploymentVersion>> {
    let mut versions =
        cluster.get(&format!("/deployments/{name}/versions")).await?.parsed::<DeploymentVersions>()?.versions;
    versions.sort_by_key(|version| version.version);
    Ok(versions)
}

async fn deploy(cluster: &Upgraded, path: &str, form: Form) -> Result<DeploymentChange> {
    Answer::to(cluster.request(Method::POST, &format!("/deployments/{path}")).multipart(form)).await?.parsed()
}

/// Makes a request without a body, such as `live/pause`.
async fn change(cluster: &Upgraded, path: &str) -> Result<DeploymentChange> {
    cluster.post(&format!("/deployments/{path}"), "").await?.parsed()
}

fn with_code(form: Form, code: &Path) -> Result<Form> {
    let file_name = code.file_name().context("no file name")?.to_string_lossy().into_owned();
    Ok(form.part("code", Part::bytes(fs::read(code)?).file_name(file_name)))
}

/// Waits until a stream has as many records as expected, and compares them.
async fn has_records(cluster: &Upgraded, stream: &str, expected: &[&str]) -> Result<()> {
    let found = wait::until(&format!("{expected:?} in {stream}"), async || {
        let found = cluster.get(&format!("/streams/{stream}")).await?.lines()?;
        Ok((found.len() >= expected.len()).then_some(found))
    })
    .await?;
    assert_eq!(found, expected, "{stream}");
    Ok(())
}

/// `live` runs its second version, and `held` is paused. Their runtime is too large for the repository, so even
/// unchanged source moves to the current runtime. A row has its version's label, the count of visits, and the length
/// of a secret.
pub(super) async fn continue_source_files(cluster: &Upgraded) -> Result<()> {
    let form = |name: &str, label: &str| {
        let form = Form::new().text("args", format!("--output {name}")).text("env", format!("LABEL={label}"));
        with_code(form.text("env", "PASSWORD=${secret:password}"), &program("deployed.py"))
    };
    let labels = async |name: &str| {
        anyhow::Ok(history(cluster, name).await?.iter().map(|version| version.env["LABEL"].clone()).collect::<Vec<_>>())
    };
    let visit = async || cluster.append("visits", r#"{"page": "home"}"#).await;

    assert_eq!(status(cluster, "", "held").await?, Some(DeploymentStatus::Paused));
    assert_eq!(labels("held").await?, ["a"]);
    assert_eq!(labels("live").await?, ["a", "b"]);
    assert_eq!(change(cluster, "held/pause").await?.action, "keep");
    assert_eq!(change(cluster, "live/resume").await?.action, "keep");

    // Without its runtime, the running version could not be rolled back to if the new one failed.
    change(cluster, "live/pause").await?;
    deploy(cluster, "live", form("live", "c")?.text("rebind", "true")).await?;
    visit().await?;
    has_records(cluster, "live", &["a1/11", "b2/11", "c3/11"]).await?;

    deploy(cluster, "live", form("live", "d")?).await?;
    change(cluster, "live/rollback").await?;
    visit().await?;
    has_records(cluster, "live", &["a1/11", "b2/11", "c3/11", "c4/11"]).await?;
    assert_eq!(labels("live").await?, ["a", "b", "c", "d", "c"]);

    deploy(cluster, "held", form("held", "a")?.text("rebind", "true")).await?;
    has_records(cluster, "held", &["a1/11", "a2/11", "a3/11", "a4/11"]).await
}

pub(super) async fn continue_another_tenants_function(cluster: &Upgraded) -> Result<()> {
    assert_eq!(status(cluster, "?tenant=acme", "pages").await?, Some(DeploymentStatus::Paused));
    assert_eq!(status(cluster, "", "pages").await?, None);

    let form = Form::new().text("args", "--from stream:visits --key page --to stream:counts").text("rebind", "true");
    deploy(cluster, "pages?tenant=acme", with_code(form, &program("function.py"))?).await?;
    cluster.append("visits?tenant=acme", r#"{"page": "home"}"#).await?;
    has_records(cluster, "counts?tenant=acme", &[r#"{"page":"home","count":1}"#, r#"{"page":"home","count":2}"#]).await
}

/// Waits until a job of `tally` has written a further row. Returns the releases of the example that have counted its
/// rows, in their order.
async fn counts_on(name: &str) -> Result<Vec<u64>> {
    let before = tallied_rows(name)?.len();
    let has_more = async || Ok(Some(tallied_rows(name)?).filter(|rows| rows.len() > before));
    let rows = wait::until(&format!("further rows of {name}"), has_more).await?;

    let mut releases: Vec<u64> = rows.iter().filter_map(|fields| fields.last().copied()).collect();
    releases.dedup();
    Ok(releases)
}

/// These deployments run the example `tally`, as the release built it.
pub(super) async fn continue_bundles(cluster: &Upgraded) -> Result<()> {
    use VersionOutcome::{Rejected, Succeeded};

    let versions = history(cluster, "upgraded").await?;
    let outcomes: Vec<_> = versions.iter().map(|version| (version.outcome, version.current)).collect();
    assert_eq!(outcomes, [(Succeeded, false), (Succeeded, true), (Rejected, false)]);
    assert_eq!(counts_on("upgraded").await?, [1, 3]);

    let args = format!("--rate 10 --release 3 --output {}", output("upgraded"));
    let unchanged = with_code(Form::new().text("args", args), &Path::new(PLACE).join("tally.mrb"))?;
    assert_eq!(deploy(cluster, "upgraded", unchanged).await?.action, "keep");

    assert_eq!(change(cluster, "upgraded/rollback").await?.version, Some(4));
    assert_eq!(counts_on("upgraded").await?, [1, 3, 1]);

    assert_eq!(status(cluster, "", "paused").await?, Some(DeploymentStatus::Paused));
    assert_eq!(change(cluster, "paused/resume").await?.action, "resume");
    assert_eq!(counts_on("paused").await?, [1]);

    assert_eq!(status(cluster, "", "removed").await?, None);
    Ok(())
}

/// The job of `millrace apply` still matches its file, and follows a change of it.
pub(super) async fn continue_declared_job(cluster: &Upgraded) -> Result<()> {
    let file = format!("{PLACE}/jobs.toml");
    let apply = async |text: &str, flags: &[&str]| {
        fs::write(&file, text)?;
        let (is_success, said) = cluster.command(&[&["apply", "-f", &file], flags].concat()).await?;
        ensure!(is_success, "{said}");
        anyhow::Ok(())
    };
    let recorded = fs::read_to_string(program("jobs.toml"))?;

    apply(&recorded, &["--check"]).await?;
    assert_eq!(counts_on("declared").await?, [1]);

    apply(&recorded.replace(r#"["--rate""#, r#"["--release", "3", "--rate""#), &[]).await?;
    assert_eq!(counts_on("declared").await?, [1, 3]);
    Ok(())
}
