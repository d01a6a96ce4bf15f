//! Tenants are added with their quotas, found again, and held to their request rate.

use anyhow::{Result, ensure};
use millrace_client::api::{ClusterUsage, TenantList};
use millrace_tests::hosted::Hosted;
use millrace_tests::{side_by_side, wait};
use reqwest::Method;
use serde_json::json;

#[tokio::test]
async fn new_tenants_are_limited_and_listed() -> Result<()> {
    let hosted = Hosted::start(&["tenants.default-quotas=jobs=3, memory=1kb, slots=2"])?;
    side_by_side!(&hosted, stated_quotas_override_the_defaults, lists_are_searched_and_paged, requests_are_limited)
}

async fn stated_quotas_override_the_defaults(hosted: &Hosted) -> Result<()> {
    let admin = &hosted.admin;
    admin.json(Method::POST, "/tenants", json!({ "name": "acme", "quotas": { "job": 1 } })).await?.refused(400, "")?;
    admin.get("/tenants/acme").await?.refused(404, "no tenant")?;

    let stated = json!({ "name": "acme", "quotas": { "jobs": 5, "slots": null } });
    admin.json(Method::POST, "/tenants", stated).await?.ok()?;
    let acme = admin.get("/tenants/acme").await?.ok()?;
    ensure!(acme["quotas"] == json!({ "jobs": 5, "memory": 1024 }), "{acme}");

    let other = hosted.tenant("globex").await?;
    ensure!(other.get("/tenants/globex").await?.ok()?["quotas"]["slots"] == 2);
    other.get("/tenants/acme").await?.refused(404, "no tenant")
}

async fn lists_are_searched_and_paged(hosted: &Hosted) -> Result<()> {
    for name in ["shop-a", "shop-b", "shop-c"] {
        hosted.tenant(name).await?;
    }

    let list: TenantList = hosted.admin.get("/tenants?search=HOP&offset=1&limit=1").await?.parsed()?;
    ensure!(list.total == 3 && matches!(&list.tenants[..], [only] if only.name == "shop-b"), "{list:?}");
    let usage: ClusterUsage = hosted.admin.get("/cluster/usage?search=shop&offset=2").await?.parsed()?;
    ensure!(usage.total == 3 && matches!(&usage.tenants[..], [only] if only.tenant == "shop-c"), "{usage:?}");
    hosted.admin.get("/tenants?limit=-1").await?.refused(400, "")
}

async fn requests_are_limited(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("noisy", json!({ "requests": 0 })).await?;
    let answer = user.post("/streams/orders", "tea").await?;
    answer.refused(429, "quota requests")?;
    ensure!(answer.header("retry-after") == "1", "{answer}");
    user.get("/tokens").await?.ok()?;
    ensure!(user.delete("/tokens/0000000000000000").await?.header("retry-after").is_empty());
    // The append had no effect, and an admin is not limited.
    hosted.admin.get("/streams/orders?tenant=noisy").await?.refused(404, "")?;

    hosted.limit("noisy", json!({ "requests": 1 })).await?;
    user.get("/quotas").await?.ok()?;
    wait::until("a rejection", async || Ok(user.get("/jobs").await?.refused(429, "quota requests").ok())).await?;
    wait::until("the next second", async || Ok(user.get("/jobs").await?.is_success().then_some(()))).await
}
