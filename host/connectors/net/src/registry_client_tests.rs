//! Outages and credentials, against a server in this process.

use millrace_connector_api::Endpoints;
use millrace_test_http::{Server, response};
use serde_json::{Value, json};

use super::*;

#[derive(Debug, PartialEq, Deserialize)]
struct Found {
    schema: String,
}

fn found() -> String {
    response("200 OK", r#"{"schema": "long"}"#)
}

async fn open(policy: &AccessPolicy, options: Value) -> RegistryClient {
    let options: RegistryOptions = serde_json::from_value(options).unwrap();
    options.check().unwrap();
    RegistryClient::open(&options, policy).await.unwrap()
}

async fn get(client: &RegistryClient) -> Result<Option<Found>, String> {
    client.get("/schemas/ids/1").await.map_err(|error| error.to_string())
}

#[tokio::test]
async fn an_outage_is_retried_and_never_means_that_a_schema_is_missing() {
    for outage in [
        response("404 Not Found", "<html>404 Not Found</html>"),
        response("404 Not Found", ""),
        response("404 Not Found", r#"{"message": "no Route matched with those values"}"#),
        response("404 Not Found", r#"{"error_code": 404, "message": "HTTP 404 Not Found"}"#),
        response("200 OK", "<html>Sign in to the network</html>"),
        response("200 OK", "{}"),
        response("302 Found\r\nlocation: /maintenance", ""),
        response("403 Forbidden", "<html>Blocked by policy</html>"),
        response("407 Proxy Authentication Required", ""),
        response("429 Too Many Requests", r#"{"error_code": 42901, "message": "slow down"}"#),
        response("500 Internal Server Error", r#"{"error_code": 40403}"#),
        response("503 Service Unavailable", ""),
        "HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{\"schema\"".to_owned(),
        String::new(),
    ] {
        let server = Server::answering([outage.clone(), found(), outage.clone()]).await;
        let patient = open(&server.policy(), json!({ "url": server.origin })).await;
        assert_eq!(get(&patient).await, Ok(Some(Found { schema: "long".to_owned() })), "{outage}");
        let hasty = open(&server.policy(), json!({ "url": server.origin, "retry-timeout": "20 ms" })).await;
        assert!(get(&hasty).await.unwrap_err().contains("was unavailable"), "{outage}");
    }
}

#[tokio::test]
async fn the_registrys_own_answers_are_final() {
    let server = Server::answering([
        response("404 Not Found", r#"{"error_code": 40403, "message": "Schema 1 not found"}"#),
        response("403 Forbidden", r#"{"error_code": 40301, "message": "User is denied operation Read"}"#),
    ])
    .await;
    let client = open(&server.policy(), json!({ "url": server.origin })).await;
    assert_eq!(get(&client).await, Ok(None));
    assert!(get(&client).await.unwrap_err().contains("error 40301: User is denied operation Read"));
    assert_eq!(server.requests().len(), 2);
}

#[tokio::test]
async fn the_next_address_is_tried_after_the_pause_that_was_asked_for() {
    let busy = Server::answering([response("429 Too Many Requests\r\nretry-after: 1", "")]).await;
    let other = Server::answering([found()]).await;
    let policy = AccessPolicy {
        endpoints: Endpoints::none().naming([&*busy.origin, &*other.origin]).unwrap(),
        ..AccessPolicy::none()
    };
    let options = json!({ "url": format!("{}, {}/", busy.origin, other.origin) });
    let client = open(&policy, options.clone()).await;
    let began = Instant::now();
    assert!(get(&client).await.unwrap().is_some() && get(&client).await.unwrap().is_some());
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!((busy.requests().len(), other.requests().len()), (1, 2));
    assert!(RegistryClient::open(&serde_json::from_value(options).unwrap(), &busy.policy()).await.is_err());
}

#[tokio::test]
async fn credentials_are_read_for_each_request() {
    let basic = "Basic YWxpOm9wZW4gc2VzYW1l";
    for (mut options, accepted) in [
        (json!({ "username": "ali", "password": { "secret": "s" } }), basic),
        (json!({ "user-info": "ali:${secret:s}" }), basic),
        (json!({ "token": { "secret": "s" } }), "Bearer open sesame"),
    ] {
        let respond = move |request: &str| match request.contains(&format!("authorization: {accepted}\r\n")) {
            true => found().into(),
            false => response("401 Unauthorized", "").into(),
        };
        let server = Server::start(None, respond).await;
        server.set_secret("s", "hunter2");
        options["url"] = json!(server.origin);
        let client = open(&server.policy(), options).await;
        let error = get(&client).await.unwrap_err();
        assert!(error.contains("401") && !error.contains("hunter2"), "{error}");
        server.set_secret("s", "open sesame");
        assert!(get(&client).await.unwrap().is_some());
    }
}

#[tokio::test]
async fn a_revoked_token_is_replaced() {
    let token = |text: &str| response("200 OK", &json!({ "access_token": text, "expires_in": 3600 }).to_string());
    let server = Server::answering([token("one"), response("401 Unauthorized", ""), token("two"), found()]).await;
    server.set_secret("s", "sesame");
    let oauth =
        json!({ "url": format!("{}/token", server.origin), "client-id": "job", "client-secret": { "secret": "s" } });
    let client = open(&server.policy(), json!({ "url": server.origin, "oauth": oauth })).await;
    assert!(get(&client).await.unwrap().is_some());
    assert!(server.requests()[3].contains("authorization: Bearer two\r\n"));
}
