//! A request that is under way acts only while its token is valid, and never in a later tenant of the same name.

use anyhow::{Context, Result, ensure};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde_json::json;

/// The leader plans this after it has stored the upload, and before it accepts the deployment.
const LOADS_SLOWLY: &str = r#"await new Promise((resolve) => setTimeout(resolve, 8000));
export default (event) => event;
"#;

/// Deploys to a tenant, and runs `interrupt` while the request is under way.
async fn deploy_slowly(
    hosted: &Hosted,
    user: &User,
    tenant: &str,
    interrupt: impl Future<Output = Result<()>>,
) -> Result<Answer> {
    let form = Form::new()
        .part("code", Part::text(LOADS_SLOWLY).file_name("app.js"))
        .text("args", "--from stream:in --to stream:out");
    let deploying =
        Answer::to(user.request(Method::POST, &format!("/deployments/slow?tenant={tenant}")).multipart(form));

    let interrupting = async {
        let uploads = format!("/jars?tenant={tenant}");
        let is_stored = async || Ok((hosted.admin.get(&uploads).await?.ok()?["files"] != json!([])).then_some(()));
        wait::until("the upload", is_stored).await?;
        interrupt.await
    };
    let (answer, ()) = tokio::try_join!(deploying, interrupting)?;
    Ok(answer)
}

async fn has_no_deployment(hosted: &Hosted, tenant: &str) -> Result<()> {
    for list in ["deployments", "jobs"] {
        let found = hosted.admin.get(&format!("/{list}?tenant={tenant}")).await?.ok()?;
        ensure!(found[list] == json!([]), "{tenant} has {found}");
    }
    Ok(())
}

#[tokio::test]
async fn a_deployment_under_way_ends_with_its_token_or_its_tenant() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let admin = &hosted.admin;
    let (is_installed, printed) = admin.command(&["runtimes", "install", "javascript"]).await?;
    ensure!(is_installed, "{printed}");

    let revoked = async {
        let developer = hosted.tenant("revoked").await?;
        let tokens = developer.get("/tokens").await?.ok()?;
        let path = format!("/tokens/{}?tenant=revoked", tokens["tokens"][0]["id"].as_str().context("an id")?);

        let revoke = async { admin.delete(&path).await?.ok().map(drop) };
        deploy_slowly(&hosted, &developer, "revoked", revoke).await?.refused(403, "no longer valid")?;
        has_no_deployment(&hosted, "revoked").await
    };

    // The admin's token stays valid, so only the purge can end this request.
    let purged = async {
        hosted.tenant("purged").await?;
        let replace_tenant = async {
            admin.delete("/tenants/purged?purge=true&tenant=purged").await?.ok()?;
            hosted.tenant("purged").await.map(drop)
        };

        ensure!(!deploy_slowly(&hosted, admin, "purged", replace_tenant).await?.is_success());
        has_no_deployment(&hosted, "purged").await
    };
    tokio::try_join!(revoked, purged).map(drop)
}
