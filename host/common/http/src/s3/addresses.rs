//! The URLs and regions of buckets.

use hyper::{Response, Uri};
use reqwest::Url;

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
