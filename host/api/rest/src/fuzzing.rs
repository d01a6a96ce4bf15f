//! The server's parsers of requests, as targets for `tests/fuzz`. None may panic.

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, HeaderValue, header};

use crate::bundles::RunQuery;
use crate::form::Form;
use crate::{path, tenant};

/// Parses bytes as a query, as the arguments of a run, and as each header that carries a token.
pub fn request_head(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _any_answer = (path::parse_query::<RunQuery>(&text), millrace_jobmanager::split_arguments(&text));
    let Ok(value) = HeaderValue::from_bytes(bytes) else { return };
    for name in [header::AUTHORIZATION, header::COOKIE] {
        let headers = HeaderMap::from_iter([(name, value.clone())]);
        // Of a provider's token, only the header is read before its signature is checked.
        let _any_answer = tenant::token_of(&headers).map(jsonwebtoken::decode_header);
    }
}

/// Parses bytes as a multipart form with the boundary `x`.
pub fn form(bytes: &[u8]) {
    let request = Request::post("/").header(header::CONTENT_TYPE, "multipart/form-data; boundary=x");
    let request = request.body(Body::from(bytes.to_vec()));
    let (Ok(request), Ok(runtime)) = (request, tokio::runtime::Builder::new_current_thread().build()) else { return };
    runtime.block_on(async {
        let Ok(mut form) = Form::from_request(request, &()).await else { return };
        while let Ok(Some(part)) = form.parts.next_field().await {
            assert!(part.bytes().await.unwrap_or_default().len() < bytes.len());
        }
    });
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;

    const SAMPLES: &[&str] = &[
        "programArg=a%2Cb&programArg=c&parallelism=2&program-args=--text+%22a+b%22",
        "--text='two words' \"ü b\"",
        "Bearer eyJhbGciOiJSUzI1NiIsImtpZCI6ImEifQ.e30.c2ln",
        "a=b; millrace-token=eyJhbGciOiJSUzI1NiIsImtpZCI6ImEifQ.e30.c2ln",
        "--x\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"a\\\"b\"\r\n\r\nbytes\r\n--x--\r\n",
    ];

    proptest! {
        #[test]
        fn damaged_requests_never_panic(
            sample in select(SAMPLES), edits in prop::collection::vec(any::<(Index, u8, bool)>(), 0..4)
        ) {
            let mut bytes = sample.as_bytes().to_vec();
            for (at, byte, inserts) in edits {
                let at = at.index(bytes.len());
                if inserts { bytes.insert(at, byte) } else { bytes[at] = byte }
            }
            request_head(&bytes);
            form(&bytes);
        }
    }
}
