//! Rules of S3 that the connectors and the cluster's own storage share.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::body::{Body, Bytes};
use hyper::{Method, Response, StatusCode, Uri};
use md5::{Digest, Md5};
use reqwest::Url;

pub const CONTENT_MD5: &str = "content-md5";

/// Learns whether a bucket requires checksums, as one with Object Lock does. MD5 is too slow to send it to all buckets.
#[derive(Debug, Default)]
pub struct Checksums {
    are_required: AtomicBool,
}

impl Checksums {
    pub fn is_required(&self, method: &Method) -> bool {
        method == Method::PUT && self.are_required.load(Ordering::Relaxed)
    }

    /// Takes the answer to a request without a checksum, and returns whether to repeat it with one. Servers word this
    /// refusal differently, and a needless checksum does no harm.
    pub fn learn(&self, method: &Method, status: StatusCode) -> bool {
        let is_refused = method == Method::PUT && status == StatusCode::BAD_REQUEST;
        self.are_required.fetch_or(is_refused, Ordering::Relaxed);
        is_refused
    }
}

/// Returns the value of [`CONTENT_MD5`] for a body in memory. Unlike the newer checksums, it can be added to the parts
/// of an upload that has already begun.
pub async fn content_md5<B: Body<Data = Bytes> + Unpin>(mut body: B) -> String {
    let mut hash = Md5::new();
    while let Some(Ok(frame)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
        if let Some(data) = frame.data_ref() {
            hash.update(data);
        }
    }
    STANDARD.encode(hash.finalize())
}

/// Returns whether a bucket's name cannot be part of a host name. Amazon's certificates cover no name with a dot.
pub fn needs_path_style(bucket: &str, is_amazon: bool) -> bool {
    bucket.contains(|letter: char| letter == '_' || letter.is_ascii_uppercase() || (is_amazon && letter == '.'))
}

/// Returns `None` for a URL on which `object_store` could panic. A request passes through two parsers.
pub fn parse_url(text: &str) -> Option<Url> {
    let is_http = text.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    Url::parse(text).ok().filter(|_| is_http)
}

/// Returns the region in which a response says that the bucket is.
pub fn bucket_region<B>(response: &Response<B>) -> Option<&str> {
    response.headers().get("x-amz-bucket-region")?.to_str().ok()
}

pub fn wrong_region_advice(region: &str) -> String {
    format!("the bucket is in the region {region}, so set s3.region to that")
}
