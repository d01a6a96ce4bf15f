//! Every error has a code, and the manual lists each code.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use millrace_client::api::ErrorCode::{BadRequest, Forbidden, NoSuchRoute, NotFound, Unauthenticated};
use millrace_client::api::{ErrorCode, Errors};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::repository;
use reqwest::multipart::{Form, Part};
use reqwest::{Method, RequestBuilder};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Returns the code of an error, or `None` for a success.
async fn code_of(request: RequestBuilder) -> Result<Option<ErrorCode>> {
    let response = request.send().await?;
    let (status, url) = (response.status(), response.url().clone());
    // Some successes never end.
    if status.is_success() {
        return Ok(None);
    }

    let text = response.text().await?;
    let code = serde_json::from_str::<Errors>(&text).ok().and_then(|body| body.code);
    ensure!(code.is_some_and(|code| code != ErrorCode::Unknown), "{url} is answered by {status}: {text}");
    Ok(code)
}

#[tokio::test]
async fn wrong_requests_to_every_route_get_a_code() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let (user, stranger) = (hosted.tenant("acme").await?, hosted.user("mrt_unknown")?);
    let document = user.get("/openapi.json").await?.ok()?;

    let mut seen = Vec::new();
    for (template, item) in document["paths"].as_object().context("no paths")? {
        let path = |value: &str| {
            let parts = template.split('/').map(|part| if part.starts_with('{') { value } else { part });
            parts.collect::<Vec<_>>().join("/")
        };
        let unknown_id = path(&"0".repeat(32));
        for method in [Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE] {
            if item.get(method.as_str().to_lowercase()).is_none() {
                seen.extend(code_of(user.request(method, &unknown_id)).await?);
                continue;
            }

            seen.extend(code_of(stranger.request(method.clone(), &unknown_id)).await?);
            seen.extend(code_of(hosted.admin.request(method.clone(), &format!("{unknown_id}?nonsense=1"))).await?);
            for path in [&unknown_id, &path("%ff")] {
                seen.extend(code_of(user.request(method.clone(), path).body("{")).await?);
            }
        }
    }

    for code in [BadRequest, Forbidden, NoSuchRoute, NotFound, Unauthenticated] {
        ensure!(seen.contains(&code), "no request got {code:?}");
    }

    assert_eq!(code_of(user.request(Method::GET, "/nonsense")).await?, Some(NoSuchRoute));
    let of_other_site = user.request(Method::GET, "/jobs").header("origin", "https://other.example");
    assert_eq!(code_of(of_other_site).await?, Some(Forbidden));
    let form = Form::new().part("jarfile", Part::bytes(b"PK\x03\x04 and no more".as_slice()).file_name("app.mrb"));
    let upload = user.request(Method::POST, "/jars/upload").multipart(form);
    assert_eq!(code_of(upload).await?, Some(ErrorCode::BrokenZip));

    let head = Answer::to(user.request(Method::HEAD, "/nonsense")).await?;
    assert_eq!((head.status, head.body.len()), (404, 0));
    Ok(())
}

#[tokio::test]
async fn flinks_java_client_gets_a_body_with_one_field() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let address = hosted.cluster.address();
    let mut connection = TcpStream::connect(&address).await?;
    connection
        .write_all(format!("GET /v1/jobs HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n").as_bytes())
        .await?;

    let mut response = String::new();
    connection.read_to_string(&mut response).await?;
    ensure!(response.contains(r#"{"errors":["#) && response.ends_with("]}"), "{response}");
    Ok(())
}

#[test]
fn the_manual_lists_exactly_the_codes_that_exist() -> Result<()> {
    let page = std::fs::read_to_string(repository::root().join("docs/reference/errors.md"))?;
    let mut listed: BTreeSet<_> = page.split('`').filter(|word| word.starts_with("MR-")).collect();
    // This one only begins a message.
    listed.remove("MR-BUNDLE-CORE-MODULE");
    assert_eq!(listed, ErrorCode::ALL.iter().map(|(_, name)| *name).collect());

    let later: Errors = serde_json::from_str(r#"{"errors": [], "code": "MR-OF-A-LATER-RELEASE"}"#)?;
    assert_eq!(later.code, Some(ErrorCode::Unknown));
    Ok(())
}
