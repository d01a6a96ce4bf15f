//! S3. A file is staged as a multipart upload, and published by completing that.
//!
//! Invariants:
//! - An upload that a checkpoint may refer to is never aborted.
//! - The path of an object has its key exactly, whichever characters and slashes that has.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use http::{Method, Response, StatusCode, header};
use millrace_connector_api::{AccessPolicy, ConnectorError};
use serde::Deserialize;
use tokio::runtime::Handle;

use super::interface::{FileSystem, Found, Input, Staged, Upload};
use super::listing::{Need, is_glob};
use super::s3_client::{Client, RESPONSE_BYTES_MAX, Refusal, Request, escaped_key};
use super::s3_options::{S3_SCHEME, S3Options, check_options, with_s3_scheme, without_s3_scheme};
use super::s3_pattern::Pattern;
use super::sink_order::sorted_as_written;

/// Size of each part of an upload but the last, in bytes. S3 wants at least 5 MiB, and some servers want equal parts.
const PART_BYTES: usize = 8 * 1024 * 1024;

/// Maximum numbers of objects and of pages that one listing visits. A page may be empty.
const OBJECTS_MAX: usize = 1_000_000;
const PAGES_MAX: usize = 10_000;

pub struct S3 {
    options: S3Options,
    policy: AccessPolicy,
    runtime: Handle,
    /// By name. Options, checkpoints and tables name a limited number of them.
    buckets: Mutex<BTreeMap<String, Bucket>>,
}

#[derive(Default)]
struct Bucket {
    /// Replaces the connector's options if a catalog has named the bucket's region.
    options: Option<S3Options>,
    client: Option<Arc<Client>>,
}

/// An object or a folder that the job may use.
struct Object {
    key: String,
    client: Arc<Client>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Page {
    contents: Vec<Listed>,
    is_truncated: Option<bool>,
    next_continuation_token: Option<String>,
    encoding_type: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    key: String,
    size: u64,
    #[serde(default)]
    e_tag: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Begun {
    upload_id: String,
}

impl S3 {
    pub fn new(policy: &AccessPolicy, options: S3Options) -> Self {
        Self { options, policy: policy.clone(), runtime: Handle::current(), buckets: Mutex::default() }
    }

    pub fn set_region(&self, bucket: &str, region: &str) -> Result<(), String> {
        let options = S3Options { region: Some(region.to_owned()), ..self.options.clone() };
        check_options(Some(&options))?;

        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let known = buckets.entry(bucket.to_owned()).or_default();
        if known.options.as_ref().unwrap_or(&self.options).region() != region {
            *known = Bucket { options: Some(options), client: None };
        }
        Ok(())
    }

    fn object(&self, path: &str) -> Result<Object, ConnectorError> {
        let refuse = |reason: &str| ConnectorError::Path { path: path.to_owned(), reason: reason.to_owned() };
        let rest = without_s3_scheme(path).unwrap_or_default();
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !bucket.starts_with(|first: char| first.is_ascii_alphanumeric()) || !bucket.bytes().all(is_plain) {
            return Err(refuse("a bucket name may contain only letters, digits, '-', '_' and '.'"));
        }
        if key.split('/').any(|name| matches!(name, "." | "..")) {
            return Err(refuse("an object key with a \".\" or \"..\" segment cannot be addressed by URL"));
        }
        if self.is_reserved(&with_s3_scheme(path)) {
            return Err(refuse("the cluster keeps its own files there"));
        }
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let known = buckets.entry(bucket.to_owned()).or_default();
        let options = known.options.as_ref().unwrap_or(&self.options);
        let new = || Client::new(options, bucket, &self.policy, self.runtime.clone()).map(Arc::new);
        let client = known.client.clone().map_or_else(new, Ok)?;
        known.client = Some(Arc::clone(&client));
        Ok(Object { key: key.to_owned(), client })
    }

    /// Returns whether a path may lead into the cluster's own storage. An endpoint can name a bucket by its host, and the
    /// server then takes the bucket of the path for the beginning of a key.
    fn is_reserved(&self, path: &str) -> bool {
        let host = self
            .options
            .endpoint
            .as_deref()
            .and_then(|endpoint| endpoint.split_once("://"))
            .map_or("", |(_, host)| host);
        let (host, rest) = (host.to_ascii_lowercase(), path.strip_prefix(S3_SCHEME).unwrap_or_default());
        let mut by_host = host.match_indices('.').map(|(end, _)| format!("{S3_SCHEME}{}/{rest}", &host[..end]));
        let is_reserved = |path: &str| self.policy.files.is_reserved(Path::new(path));

        // Some servers ignore the case of a bucket's name. The cluster's own buckets are in lower case.
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        is_reserved(&format!("{S3_SCHEME}{}/{key}", bucket.to_ascii_lowercase()))
            || by_host.any(|path| is_reserved(&path))
    }

    /// Returns the objects below a folder, for whose paths below it a condition holds.
    fn below(&self, folder: &Object, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Found>, ConnectorError> {
        let prefix = if folder.key.is_empty() { String::new() } else { format!("{}/", folder.key) };
        let mut files = Vec::new();
        folder.list(&prefix, |below, file| {
            files.extend((!below.is_empty() && is_wanted(below) && !self.is_reserved(&file.path)).then_some(file));
            true
        })?;
        Ok(files)
    }
}

fn header_of(response: &Response<Bytes>, name: header::HeaderName) -> &str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

impl Object {
    fn path_of(&self, key: &str) -> String {
        format!("{S3_SCHEME}{}/{key}", self.client.bucket)
    }

    fn request<'a>(&'a self, action: &'a str, method: Method) -> Request<'a> {
        Request { action, method, key: &self.key, ..Request::default() }
    }

    /// Passes on each object with a prefix, and the rest of its key, until `take` returns false.
    fn list(&self, prefix: &str, mut take: impl FnMut(&str, Found) -> bool) -> Result<(), ConnectorError> {
        let (mut token, mut objects) = (None::<String>, 0);
        for _ in 0..PAGES_MAX {
            // XML cannot have every character of a key.
            let mut query = vec![("encoding-type", "url"), ("list-type", "2"), ("prefix", prefix)];
            query.extend(token.as_deref().map(|token| ("continuation-token", token)));
            let request = Request { action: "list", query: &query, ..Request::default() };
            let page: Page = self.client.ask(&request)?;
            for Listed { mut key, size, e_tag } in page.contents {
                if page.encoding_type.is_some() {
                    key = percent_encoding::percent_decode_str(&key.replace('+', " ")).decode_utf8_lossy().into_owned();
                }
                // Each counts once more for every kilobyte, since only a hostile server sends more than one.
                objects += 1 + (key.len() + e_tag.len()) / 1024;
                let below = key.strip_prefix(prefix).ok_or_else(|| {
                    self.client.failed(&request, "the listing contains keys outside the requested prefix")
                })?;
                if !take(below, Found { path: self.path_of(&key), bytes: size, version: e_tag, is_fresh: false }) {
                    return Ok(());
                }
            }
            match (page.next_continuation_token.filter(|token| !token.is_empty()), page.is_truncated) {
                (None, Some(true)) => {
                    return Err(self.client.failed(&request, "the listing is truncated but has no continuation token"));
                }
                (None, _) | (_, Some(false)) => return Ok(()),
                _ if objects > OBJECTS_MAX => break,
                (next, _) => token = next,
            }
        }
        let what = format!("there are too many objects below \"{}\"", self.path_of(prefix));
        Err(ConnectorError::Limit { what, limit: OBJECTS_MAX as u64, remedy: "use a more specific path prefix" })
    }

    fn head(&self) -> Result<Result<Option<Found>, Box<Refusal>>, ConnectorError> {
        let request = self.request("look at", Method::HEAD);
        let response = match self.client.send(&request)? {
            Err(refusal) => return Ok(if refusal.status == StatusCode::NOT_FOUND { Ok(None) } else { Err(refusal) }),
            Ok(response) => response,
        };
        let bytes = header_of(&response, header::CONTENT_LENGTH).parse();
        let bytes = bytes.map_err(|_| self.client.failed(&request, "the response has no content length"))?;
        let version = header_of(&response, header::ETAG).to_owned();
        Ok(Ok(Some(Found { path: self.path_of(&self.key), bytes, version, is_fresh: false })))
    }

    /// Returns `None` if it cannot be listed.
    fn is_listed(&self) -> Option<bool> {
        let mut is_first = false;
        let listed = self.list(&self.key, |rest, _| {
            is_first = rest.is_empty();
            false
        });
        listed.ok().map(|()| is_first)
    }

    /// Returns `None` if the object does not exist.
    fn look(&self) -> Result<Option<Found>, ConnectorError> {
        match self.head()? {
            // A key that may list only a prefix gets this answer for a missing object, too.
            Err(refusal) if refusal.status == StatusCode::FORBIDDEN && self.is_listed() == Some(false) => Ok(None),
            answer => Ok(answer?),
        }
    }

    fn abort(&self, upload: &str) -> Result<(), ConnectorError> {
        let request = Request { query: &[("uploadId", upload)], ..self.request("abort the upload of", Method::DELETE) };
        Ok(self.client.send(&request)?.map(drop)?)
    }
}

impl FileSystem for S3 {
    fn check(&self, path: &str) -> Result<(), ConnectorError> {
        self.object(Pattern::parse(path)?.base).map(drop)
    }

    fn folder(&self, path: &str) -> Result<String, ConnectorError> {
        let refuse = |reason: &str| Err(ConnectorError::Path { path: path.to_owned(), reason: reason.to_owned() });
        // Sinks have always dropped a slash at the beginning of the key.
        let object = self.object(path)?;
        match object.key.strip_prefix('/').unwrap_or(&object.key).trim_end_matches('/') {
            _ if is_glob(path) => refuse("it has a wildcard"),
            key if key.contains("//") || key.contains(char::is_control) => {
                refuse("it has an empty path segment or a control character")
            }
            key => Ok(object.path_of(key).trim_end_matches('/').to_owned()),
        }
    }

    fn find(&self, path: &str, need: Need) -> Result<Vec<Found>, ConnectorError> {
        let pattern = Pattern::parse(path)?;
        let base = self.object(pattern.base)?;
        let may_be_file = pattern.is_literal() && !path.ends_with('/') && !base.key.is_empty();
        let refusal = match may_be_file.then(|| base.head()).transpose()? {
            // Tools show empty objects as folders.
            Some(Ok(Some(file))) if file.bytes > 0 => return Ok(vec![file]),
            // A key that may see only what is in a folder may not ask whether that is a file.
            Some(Err(refusal)) if refusal.status == StatusCode::FORBIDDEN => Some(refusal),
            Some(Err(refusal)) => return Err(refusal.error),
            _ => None,
        };
        let mut files = self.below(&base, |below| pattern.matches(below))?;
        match refusal.filter(|_| files.is_empty()) {
            Some(refusal) if need == Need::Files => return Err(refusal.error),
            _ if files.is_empty() && need == Need::Files => {
                return Err(ConnectorError::Service {
                    message: format!("no object matches \"{path}\""),
                    remedy: "check the path",
                });
            }
            _ => files.sort_by(|a, b| a.path.cmp(&b.path)),
        }
        // In S3, a sink names the time of its job.
        Ok(sorted_as_written(files, |file| file.path.as_ref(), |_| 0))
    }

    fn open(&self, file: &Found) -> Result<Arc<dyn Input>, ConnectorError> {
        Ok(Arc::new(S3Input { object: self.object(&file.path)?, version: file.version.clone() }))
    }

    fn put(&self, path: &str, body: Bytes) -> Result<(), ConnectorError> {
        let object = self.object(path)?;
        Ok(object.client.send(&Request { body, ..object.request("write", Method::PUT) })?.map(drop)?)
    }

    fn create(&self, path: &str, _hidden: &str) -> Result<Box<dyn Upload>, ConnectorError> {
        let staged = Staged { path: path.to_owned(), bytes: 0, hidden: String::new(), parts: Vec::new() };
        Ok(Box::new(S3Upload { object: self.object(path)?, staged, part: Vec::new() }))
    }

    fn publish(&self, file: &Staged) -> Result<bool, ConnectorError> {
        let object = self.object(&file.path)?;
        let part = |(number, tag): (u32, &String)| {
            format!(
                "<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>",
                quick_xml::escape::partial_escape(tag)
            )
        };
        let parts: String = (1..).zip(&file.parts).map(part).collect();
        let body = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into();
        let request = Request { query: &[("uploadId", &file.hidden)], body, ..object.request("publish", Method::POST) };
        let answer = object.client.send(&request)?;
        // Servers differ in what they answer if an upload was completed before, and some say yes even if its object is gone.
        match (answer, object.look()) {
            (_, Ok(Some(found))) if found.bytes == file.bytes => Ok(true),
            (Ok(_), found) => Ok(!matches!(found, Ok(None))),
            (Err(refusal), Ok(None)) if refusal.code == "NoSuchUpload" => Ok(false),
            (Err(refusal), _) => Err(refusal.error),
        }
    }

    fn rename(&self, from: &str, to: &str) -> Result<bool, ConnectorError> {
        let (source, target) = (self.object(from)?, self.object(to)?);
        let source = format!("{}/{}", source.client.bucket, escaped_key(&source.key));
        match target
            .client
            .send(&Request { headers: &[("x-amz-copy-source", &source)], ..target.request("write", Method::PUT) })?
        {
            Err(refusal) if refusal.code == "NoSuchKey" => Ok(false),
            copied => copied.map(|_| self.delete(from).map(|()| true))?,
        }
    }

    fn paths_in(&self, folder: &str, is_deep: bool) -> Result<Vec<String>, ConnectorError> {
        let files = self.below(&self.object(folder)?, |below| is_deep || !below.contains('/'))?;
        Ok(files.into_iter().map(|file| file.path).collect())
    }

    fn look(&self, path: &str) -> Result<Option<Found>, ConnectorError> {
        self.object(path)?.look()
    }

    fn discard(&self, file: &Staged) -> Result<(), ConnectorError> {
        self.object(&file.path)?.abort(&file.hidden)
    }

    fn delete(&self, path: &str) -> Result<(), ConnectorError> {
        let object = self.object(path)?;
        match object.client.send(&object.request("remove", Method::DELETE))? {
            Err(refusal) if refusal.status != StatusCode::NOT_FOUND => Err(refusal.error),
            _ => Ok(()),
        }
    }
}

struct S3Input {
    object: Object,
    version: String,
}

impl Input for S3Input {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        let Self { object, version } = self;
        let lost =
            |detail: &str| ConnectorError::FileLost { path: object.path_of(&object.key), detail: detail.to_owned() };
        let (end, mut pieces) = (start + length as u64, Vec::new());
        for from in (start..end).step_by(RESPONSE_BYTES_MAX) {
            let wanted = (end - from).min(RESPONSE_BYTES_MAX as u64);
            let range = format!("bytes={from}-{}", from + wanted - 1);
            let headers = &[("range", &range[..]), ("if-match", version)][..1 + usize::from(!version.is_empty())];
            let request = Request { headers, ..object.request("read", Method::GET) };
            pieces.push(match object.client.send(&request)? {
                Ok(piece) if piece.body().len() as u64 == wanted => piece.into_body(),
                Ok(piece) if piece.status() == StatusCode::OK => {
                    return Err(object.client.failed(&request, "the server does not support range requests"));
                }
                Ok(_) => return Err(lost("it was replaced")),
                Err(refusal) => match refusal.status.as_u16() {
                    412 | 416 => return Err(lost("it was replaced")),
                    // Only a listing tells a removed object from one that this server cannot be asked for.
                    status @ (403 | 404) if !object.is_listed().unwrap_or(status == 403) => {
                        return Err(lost("it does not exist"));
                    }
                    _ => return Err(refusal.error),
                },
            });
        }
        Ok(if let [piece] = &pieces[..] { piece.clone() } else { pieces.concat().into() })
    }
}

struct S3Upload {
    object: Object,
    /// Has the id of the upload from the first part on.
    staged: Staged,
    part: Vec<u8>,
}

impl S3Upload {
    fn send_part(&mut self) -> Result<(), ConnectorError> {
        let Self { object, staged, part } = self;
        if staged.hidden.is_empty() {
            let request = Request { query: &[("uploads", "")], ..object.request("write", Method::POST) };
            staged.hidden = object.client.ask::<Begun>(&request)?.upload_id;
        }
        staged.bytes += part.len() as u64;
        let (number, body) = ((staged.parts.len() + 1).to_string(), std::mem::take(part).into());
        let query = &[("partNumber", &number[..]), ("uploadId", &staged.hidden)];
        let response = object.client.send(&Request { query, body, ..object.request("write", Method::PUT) })??;
        staged.parts.push(header_of(&response, header::ETAG).to_owned());
        Ok(())
    }
}

impl Upload for S3Upload {
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), ConnectorError> {
        while let Some((fitting, rest)) = bytes.split_at_checked(PART_BYTES - self.part.len()) {
            self.part.extend_from_slice(fitting);
            self.send_part()?;
            bytes = rest;
        }
        self.part.extend_from_slice(bytes);
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.part.len()
    }

    fn stage(&mut self) -> Result<Staged, ConnectorError> {
        if !self.part.is_empty() || self.staged.parts.is_empty() {
            self.send_part()?;
        }
        Ok(self.staged.clone())
    }

    fn discard(&mut self) -> Result<(), ConnectorError> {
        if self.staged.hidden.is_empty() { Ok(()) } else { self.object.abort(&self.staged.hidden) }
    }
}
