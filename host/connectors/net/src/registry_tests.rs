//! Requests to a server in this process that responds like a schema registry.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use millrace_test_http::{Server, response};

use super::*;

/// Answers requests for these paths, and says that nothing else exists.
async fn serve(answers: &[(&str, &str)]) -> Server {
    let answers: BTreeMap<_, _> = answers.iter().map(|(path, body)| ((*path).to_owned(), (*body).to_owned())).collect();
    let respond = move |request: &str| match answers.get(request.split(' ').nth(1).unwrap()) {
        Some(body) => response("200 OK", body).into(),
        None => response("404 Not Found", r#"{"error_code": 40403}"#).into(),
    };
    Server::start(None, respond).await
}

async fn registry(server: &Server, language: Language) -> Registry {
    let options = serde_json::from_str(&format!(r#"{{"url": "{}/"}}"#, server.origin)).unwrap();
    Registry::open(&options, language, &server.policy()).await.unwrap()
}

#[tokio::test]
async fn a_schema_comes_with_those_that_it_refers_to() {
    let item = r#"{"schema": "{\"type\": \"record\", \"name\": \"Item\", \"fields\": []}"}"#;
    let list = r#"{"schema": "{\"type\": \"array\", \"items\": \"Item\"}",
        "references": [{"name": "Item", "subject": "shop/items", "version": 2}]}"#;
    let circle = r#"{"schema": "\"int\"", "references": [{"name": "x", "subject": "circle", "version": 1}]}"#;
    let reference = r#"{"name": "Item", "subject": "shop/items", "version": 2}"#;
    let often = format!(r#"{{"schema": "\"Item\"", "references": [{}]}}"#, [reference; 200].join(","));
    let server = serve(&[
        ("/schemas/ids/5", &often),
        ("/schemas/ids/1", r#"{"schema": "\"string\""}"#),
        ("/schemas/ids/2", list),
        ("/subjects/shop%2Fitems/versions/2", item),
        ("/schemas/ids/3", r#"{"schema": "syntax = \"proto3\";", "schemaType": "PROTOBUF"}"#),
        ("/schemas/ids/4", r#"{"schema": "\"Item\""}"#),
        ("/schemas/ids/6", circle),
        ("/subjects/circle/versions/1", circle),
    ])
    .await;
    let mut registry = registry(&server, Language::Avro).await;
    let mut read = async |id, value: &[u8]| {
        let mut text = Vec::new();
        registry.schema(id).await.unwrap().unwrap()?.read(value, &mut text)?;
        Ok::<_, String>(String::from_utf8(text).unwrap())
    };
    assert_eq!(read(1, b"\x02x").await.unwrap(), "\"x\"");
    assert_eq!(read(2, &[4, 0]).await.unwrap(), "[{},{}]");
    assert_eq!(read(5, b"").await.unwrap(), "{}");
    for (id, wrong) in [(3, "has the type Protobuf"), (4, "no type \"Item\""), (6, "circular reference")] {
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
    let server =
        serve(&[("/subjects/orders-value/versions/latest", order), ("/subjects/items/versions/1?deleted=true", item)])
            .await;
    let registry = registry(&server, Language::Protobuf).await;
    let (id, schema) = registry.newest("orders-value").await.unwrap();
    let mut value = Vec::new();
    schema.unwrap().write(br#"{"item": {"count": 3}}"#, &mut value).unwrap();
    assert_eq!((id, value.as_slice()), (Some(17), &[0, 0x0a, 2, 8, 3][..]));
    assert!(registry.newest("others").await.unwrap().1.unwrap_err().contains("has no schema"));
}
