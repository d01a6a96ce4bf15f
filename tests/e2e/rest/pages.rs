//! A browser lets any page send requests to any server. Every member must refuse requests from pages of other origins.

use anyhow::{Context, Result};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use reqwest::multipart::{Form, Part};
use reqwest::{Client, RequestBuilder, Response};

const ALLOWED: &str = "https://millrace.example";

/// Adds the headers with which a browser identifies the page that sends the request.
fn of_page(request: RequestBuilder, origin: &str, site: &str) -> RequestBuilder {
    request.header("origin", origin).header("sec-fetch-site", site)
}

async fn status(request: RequestBuilder) -> Result<u16> {
    Ok(request.send().await?.status().as_u16())
}

fn upload(client: &Client, address: &str) -> Result<RequestBuilder> {
    let bytes = std::fs::read(repository::bundle("faulty")?)?;
    let form = Form::new().part("jarfile", Part::bytes(bytes).file_name("faulty.mrb"));
    Ok(client.post(format!("http://{address}/v1/jars/upload")).multipart(form))
}

async fn refusal(response: Response) -> Result<String> {
    assert_eq!(response.status().as_u16(), 403);
    Ok(response.text().await?)
}

#[tokio::test]
async fn every_member_heeds_the_clusters_own_page_and_no_other() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let allowed = format!("rest.allowed-origins={ALLOWED}");
    let mut cluster = Processes::start_group(folder.path(), 3, 0, 0, &["-D", &allowed]).await?;
    let leader = cluster.leader().await?;
    let client = Client::new();
    for member in [leader, (leader + 1) % 3] {
        let address = cluster.job_managers[member].rest.clone();
        let own = format!("http://{address}");
        let get = |path: &str| client.get(format!("{own}{path}"));
        assert_eq!(status(get("/v1/jobs/overview")).await?, 200, "a program");
        assert_eq!(status(upload(&client, &address)?).await?, 200, "a program");

        let foreign = of_page(upload(&client, &address)?, "http://site.example", "cross-site").send().await?;
        assert!(refusal(foreign).await?.contains("rest.allowed-origins"));
        let foreign = upload(&client, &address)?.header("origin", "http://site.example").send().await?;
        assert!(refusal(foreign).await?.contains("http://site.example"));
        assert_eq!(status(of_page(get("/jobs/overview"), "null", "cross-site")).await?, 403);
        assert_eq!(status(get("/events").header("sec-fetch-site", "same-site")).await?, 403);
        let renamed = get("/jobs/overview").header("host", "site.example:8081").send().await?;
        assert!(refusal(renamed).await?.contains("site.example:8081"));

        assert_eq!(status(get("/").header("sec-fetch-site", "cross-site")).await?, 200, "a link to the page");
        assert_eq!(status(of_page(upload(&client, &address)?, &own, "same-origin")).await?, 200);
        assert_eq!(status(upload(&client, &address)?.header("origin", &own)).await?, 200, "without encryption");
        let mut events = of_page(get("/v1/events"), &own, "same-origin").send().await?;
        let first = events.chunk().await?.context("an event")?;
        assert!(first.starts_with(b"event:"), "{first:?}");
        // A proxy that keeps its own host name, and one that does not.
        assert_eq!(
            status(get("/jobs/overview").header("host", "millrace.example").header("origin", ALLOWED)).await?,
            200
        );
        assert_eq!(status(upload(&client, &address)?.header("origin", ALLOWED)).await?, 200);
    }
    Ok(())
}
