//! Requests to a server in this process that responds like a schema registry.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::HttpOrigins;

/// Answers requests for these paths, and all others with 404. Without the password `open sesame`, the response is 401.
async fn serve(answers: &[(&str, &str)]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let answers: BTreeMap<_, _> = answers.iter().map(|(path, body)| ((*path).to_owned(), (*body).to_owned())).collect();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let (read, mut write) = stream.into_split();
            let mut lines = BufReader::new(read).lines();
            let request = lines.next_line().await.unwrap().unwrap();
            let mut allowed = false;
            while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty()) {
                allowed |= line == "authorization: Basic YWxpOm9wZW4gc2VzYW1l";
            }
            let answer = answers.get(request.split(' ').nth(1).unwrap());
            let (status, body) = match answer {
                _ if !allowed => ("401 Unauthorized", ""),
                Some(body) => ("200 OK", body.as_str()),
                None => ("404 Not Found", r#"{"error_code": 40403}"#),
            };
            let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
            write.write_all((head + body).as_bytes()).await.unwrap();
        }
    });
    url
}

async fn registry(url: &str, secret: &str, language: Language) -> Result<Registry, ConnectorError> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("right"), "open sesame").unwrap();
    std::fs::write(folder.path().join("wrong"), "open").unwrap();
    let options = format!(r#"{{"url": "{url}/", "username": "ali", "password": {{"secret": "{secret}"}}}}"#);
    let secrets = crate::Secrets::new(Some(folder.path().to_owned()));
    let reach = Reach { http: HttpOrigins::only([url]).unwrap(), secrets, ..Reach::none() };
    Registry::open(&serde_json::from_str(&options).unwrap(), language, &reach).await
}

#[tokio::test]
async fn a_schema_comes_with_those_that_it_refers_to() {
    let item = r#"{"schema": "{\"type\": \"record\", \"name\": \"Item\", \"fields\": []}"}"#;
    let list = r#"{"schema": "{\"type\": \"array\", \"items\": \"Item\"}",
        "references": [{"name": "Item", "subject": "shop/items", "version": 2}]}"#;
    let circle = r#"{"schema": "\"int\"", "references": [{"name": "x", "subject": "circle", "version": 1}]}"#;
    let url = serve(&[
        ("/schemas/ids/1", r#"{"schema": "\"string\""}"#),
        ("/schemas/ids/2", list),
        ("/subjects/shop%2Fitems/versions/2", item),
        ("/schemas/ids/3", r#"{"schema": "syntax = \"proto3\";", "schemaType": "PROTOBUF"}"#),
        ("/schemas/ids/4", r#"{"schema": "\"Item\""}"#),
        ("/schemas/ids/6", circle),
        ("/subjects/circle/versions/1", circle),
    ])
    .await;
    let registry = registry(&url, "right", Language::Avro).await.unwrap();
    let read = async |id, value: &[u8]| {
        let mut text = Vec::new();
        registry.schema(id).await.unwrap()?.read(value, &mut text)?;
        Ok::<_, String>(String::from_utf8(text).unwrap())
    };
    assert_eq!(read(1, b"\x02x").await.unwrap(), "\"x\"");
    assert_eq!(read(2, &[4, 0]).await.unwrap(), "[{},{}]");
    for (id, wrong) in [(3, "has the type Protobuf"), (4, "no type \"Item\""), (5, "no schema 5"), (6, "more than 100")]
    {
        let error = read(id, b"").await.unwrap_err();
        assert!(error.contains(wrong), "{error}");
    }
}

#[tokio::test]
async fn the_newest_schema_of_a_subject_has_its_number() {
    let order = r#"{"subject": "orders-value", "version": 3, "id": 17, "schemaType": "PROTOBUF",
        "schema": "syntax = \"proto3\"; import \"shop/item.proto\"; message Order { shop.Item item = 1; }",
        "references": [{"name": "shop/item.proto", "subject": "items", "version": 1}]}"#;
    let item = r#"{"schema": "syntax = \"proto3\"; package shop; message Item { int32 count = 1; }",
        "schemaType": "PROTOBUF"}"#;
    let url = serve(&[("/subjects/orders-value/versions/latest", order), ("/subjects/items/versions/1", item)]).await;
    let registry = registry(&url, "right", Language::Protobuf).await.unwrap();
    let (id, schema) = registry.newest("orders-value").await.unwrap();
    let mut value = Vec::new();
    schema.unwrap().write(br#"{"item": {"count": 3}}"#, &mut value).unwrap();
    assert_eq!((id, value.as_slice()), (17, &[0, 0x0a, 2, 8, 3][..]));
    assert!(registry.newest("others").await.unwrap().1.unwrap_err().contains("none"));
}

#[tokio::test]
async fn who_must_not_ask_is_told() {
    let url = serve(&[]).await;
    let refused = registry(&url, "wrong", Language::Avro).await.unwrap().schema(1).await.unwrap_err().to_string();
    assert!(refused.contains("401") && !refused.contains("open"), "{refused}");
    let options = serde_json::from_str(&format!(r#"{{"url": "{url}"}}"#)).unwrap();
    assert!(matches!(
        Registry::open(&options, Language::Avro, &Reach::none()).await,
        Err(ConnectorError::OutsideOrigins { .. })
    ));
}
