//! Tells an object store's successful response from a gateway's maintenance page or login page, which can also have
//! status 200. Taking such a page for success would lose a written object, or make a directory look empty.

use bytes::Bytes;
use http::header::{CONTENT_TYPE, ETAG};
use http::{Method, Response};
use quick_xml::Reader;
use quick_xml::events::Event;

/// How the name of a response's root element ends. AWS uses the first; compatible servers may use the others.
const ROOT_SUFFIXES: [&[u8]; 3] = [b"Result", b"Response", b"Output"];

/// Returns whether a response confirms a request for this key. The key is empty for a listing.
pub fn is_success(method: &Method, key: &str, response: &Response<Bytes>) -> bool {
    if !response.status().is_success() {
        return false;
    }

    let has_tag = response.headers().contains_key(ETAG);
    let reads_object = matches!(*method, Method::GET | Method::HEAD) && !key.is_empty();
    if reads_object {
        let content_type = response.headers().get(CONTENT_TYPE);
        let is_html = content_type.is_some_and(|name| name.as_bytes().starts_with(b"text/html"));
        return has_tag || !is_html;
    }

    let body = response.body().trim_ascii();
    if body.is_empty() {
        return has_tag || method == Method::DELETE;
    }

    // This also covers a server that has begun to answer a slow request, and can report an error only in the body.
    has_result(body)
}

fn has_result(xml: &[u8]) -> bool {
    let mut reader = Reader::from_reader(xml);
    loop {
        match reader.read_event() {
            Ok(Event::Start(root) | Event::Empty(root)) => {
                let name = root.local_name().into_inner();
                return !name.starts_with(b"Error") && ROOT_SUFFIXES.iter().any(|suffix| name.ends_with(suffix));
            }
            Ok(Event::Eof) | Err(_) => return false,
            Ok(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(header: &str, value: &str, body: &'static str) -> Response<Bytes> {
        Response::builder().header(header, value).body(body.into()).unwrap()
    }

    #[test]
    fn a_page_confirms_nothing() {
        for body in ["", "OK", "<!DOCTYPE html><html><p>Soon</p></html>", "<Error><Code>SlowDown</Code></Error>"] {
            let page = response("content-type", "text/html; charset=utf-8", body);
            for method in [Method::PUT, Method::POST, Method::GET, Method::HEAD] {
                assert!(!is_success(&method, "key", &page), "{method} {body}");
            }
            assert!(!is_success(&Method::GET, "", &page), "{body}");
        }
        assert!(!is_success(&Method::PUT, "key", &response("etag", "1", "<html/>")));
    }

    #[test]
    fn an_object_may_be_a_page_and_a_result_may_follow_whitespace() {
        assert!(is_success(&Method::GET, "key", &response("etag", "1", "<html/>")));

        let slow = "<?xml version=\"1.0\"?>\n  <CopyObjectResult/>";
        assert!(is_success(&Method::PUT, "key", &response("content-type", "application/xml", slow)));
    }
}
