//! S3. A file is staged as a multipart upload, and published by completing that.
//!
//! Invariant: an upload that a checkpoint may refer to is never aborted.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, Reach};
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path as Key;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt};
use tokio::runtime::Handle;

use super::interface::{FileSystem, Found, Input, Staged, Upload};
use super::s3_client::{RESPONSE_BYTES_MAX, client};
use super::s3_pattern::Pattern;
use crate::local::{Need, S3_SCHEME, S3Options, is_glob};

/// Size of each part of an upload but the last, in bytes. S3 wants at least 5 MiB, and some servers want equal parts.
const PART_BYTES: usize = 8 * 1024 * 1024;

/// Maximum numbers of objects and of pages that one listing visits. A page may be empty.
const OBJECTS_MAX: usize = 1_000_000;
const PAGES_MAX: usize = 10_000;

/// Maximum length of the server's words in an error, in characters.
const MESSAGE_CHARS_MAX: usize = 1_000;

pub struct S3 {
    options: S3Options,
    reach: Reach,
    runtime: Handle,
    /// By bucket. Options and checkpoints name a limited number of them.
    clients: Mutex<BTreeMap<String, AmazonS3>>,
}

/// An object or a folder that the job may use.
struct Object {
    path: String,
    key: Key,
    client: AmazonS3,
    runtime: Handle,
}

impl S3 {
    pub fn new(reach: &Reach, options: S3Options) -> Self {
        Self { options, reach: reach.clone(), runtime: Handle::current(), clients: Mutex::default() }
    }

    fn object(&self, path: &str) -> Result<Object, ConnectorError> {
        let refuse = |reason: &str| ConnectorError::Path { path: path.to_owned(), reason: reason.to_owned() };
        let rest = path.strip_prefix(S3_SCHEME).unwrap_or_default();
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
        if !bucket.starts_with(|first: char| first.is_ascii_alphanumeric()) || !bucket.bytes().all(is_plain) {
            return Err(refuse("the name of a bucket has lower-case letters, digits, '-' and '.'"));
        }
        let key = Key::parse(key).map_err(|_| refuse("it has an empty name, \".\", \"..\" or a control character"))?;
        let path = format!("{S3_SCHEME}{bucket}/{key}").trim_end_matches('/').to_owned();
        if self.is_reserved(&path) {
            return Err(refuse("the cluster keeps its own files there"));
        }
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let client = clients.get(bucket).cloned().map_or_else(|| client(&self.options, bucket, &self.reach), Ok)?;
        clients.entry(bucket.to_owned()).or_insert_with(|| client.clone());
        Ok(Object { path, key, client, runtime: self.runtime.clone() })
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
        let is_reserved = |path: &str| self.reach.files.is_reserved(Path::new(path));
        is_reserved(path) || by_host.any(|path| is_reserved(&path))
    }

    fn list(&self, base: &Object, pattern: &Pattern<'_>) -> Result<Vec<Found>, ConnectorError> {
        let prefix = (!base.key.is_root()).then(|| format!("{}/", base.key));
        let (mut files, mut page_token, mut objects) = (Vec::new(), None, 0);
        for _ in 0..PAGES_MAX {
            let options = PaginatedListOptions { page_token, ..PaginatedListOptions::default() };
            let page = base.run("list", base.client.list_paginated(prefix.as_deref(), options))?;
            // Each counts once more for every kilobyte, since only a hostile server sends more than one.
            let weight = |meta: &ObjectMeta| {
                1 + (meta.location.as_ref().len() + meta.e_tag.as_ref().map_or(0, String::len)) / 1024
            };
            objects += page.result.objects.iter().map(weight).sum::<usize>();
            if objects > OBJECTS_MAX {
                break;
            }
            for meta in page.result.objects {
                let below = meta.location.as_ref().strip_prefix(base.key.as_ref()).unwrap_or_default();
                let below = below.trim_start_matches('/');
                let path = format!("{}/{below}", base.path);
                if !below.is_empty() && pattern.matches(below) && !self.is_reserved(&path) {
                    files.push(found(path, meta));
                }
            }
            page_token = page.page_token;
            if page_token.is_none() {
                return Ok(files);
            }
        }
        let what = format!("there are too many objects below \"{}\"", base.path);
        Err(ConnectorError::Limit { what, limit: OBJECTS_MAX as u64, remedy: "name longer prefixes" })
    }
}

fn found(path: String, meta: ObjectMeta) -> Found {
    Found { path, bytes: meta.size, version: meta.e_tag.unwrap_or_default(), is_fresh: false }
}

impl Object {
    fn run<T>(
        &self,
        action: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, ConnectorError> {
        self.runtime.block_on(request).map_err(|error| self.failed(action, error))
    }

    fn failed(&self, action: &str, error: object_store::Error) -> ConnectorError {
        let error = match error {
            object_store::Error::Generic { store, source } => match source.downcast::<ConnectorError>() {
                Ok(of_secret) => return *of_secret,
                Err(source) => object_store::Error::Generic { store, source },
            },
            other => other,
        };
        let mut words = error.source().unwrap_or(&error).to_string();
        if let Some(cause) =
            std::iter::successors(error.source(), |&cause| cause.source()).last().map(ToString::to_string)
            && !words.contains(&cause)
        {
            words = format!("{words}: {cause}");
        }
        let words: String = words.chars().take(MESSAGE_CHARS_MAX).collect();
        ConnectorError::Service {
            message: format!("cannot {action} \"{}\": {words}", self.path),
            remedy: "check the bucket, the endpoint and region in \"s3\", and what its key may do",
        }
    }

    /// Returns `None` if the object does not exist.
    fn look(&self) -> Result<Option<ObjectMeta>, ConnectorError> {
        match self.runtime.block_on(self.client.head(&self.key)) {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            other => other.map(Some).map_err(|error| self.failed("look at", error)),
        }
    }
}

impl FileSystem for S3 {
    fn check(&self, path: &str) -> Result<(), ConnectorError> {
        self.object(Pattern::parse(path)?.base).map(drop)
    }

    fn folder(&self, path: &str) -> Result<String, ConnectorError> {
        if is_glob(path) {
            return Err(ConnectorError::Path { path: path.to_owned(), reason: "it has a wildcard".to_owned() });
        }
        Ok(self.object(path)?.path)
    }

    fn find(&self, path: &str, need: Need) -> Result<Vec<Found>, ConnectorError> {
        let pattern = Pattern::parse(path)?;
        let base = self.object(pattern.base)?;
        // Tools show empty objects as folders.
        let may_be_file = pattern.is_literal() && !path.ends_with('/') && !base.key.is_root();
        if may_be_file && let Some(meta) = base.look()?.filter(|meta| meta.size > 0) {
            return Ok(vec![found(base.path, meta)]);
        }
        let mut files = self.list(&base, &pattern)?;
        if files.is_empty() && need == Need::Files {
            return Err(ConnectorError::Service {
                message: format!("no object matches \"{path}\""),
                remedy: "check the path",
            });
        }
        files.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(files)
    }

    fn open(&self, file: &Found) -> Result<Arc<dyn Input>, ConnectorError> {
        let version = Some(file.version.clone()).filter(|version| !version.is_empty());
        Ok(Arc::new(S3Input { object: self.object(&file.path)?, version }))
    }

    fn read(&self, path: &str, bytes_max: u64) -> Result<Option<Bytes>, ConnectorError> {
        let object = self.object(path)?;
        let Some(ObjectMeta { size, e_tag, .. }) = object.look()? else { return Ok(None) };
        if size > bytes_max {
            let what = format!("\"{path}\" has {size} bytes");
            return Err(ConnectorError::Limit { what, limit: bytes_max, remedy: "check who has written the file" });
        }
        S3Input { object, version: e_tag }.read_at(0, size as usize).map(Some)
    }

    fn put(&self, path: &str, content: Bytes) -> Result<(), ConnectorError> {
        let object = self.object(path)?;
        object.run("write", object.client.put(&object.key, content.into())).map(drop)
    }

    fn create(&self, path: &str, _hidden: &str) -> Result<Box<dyn Upload>, ConnectorError> {
        let staged = Staged { path: path.to_owned(), bytes: 0, hidden: String::new(), parts: Vec::new() };
        Ok(Box::new(S3Upload { object: self.object(path)?, staged, part: Vec::new() }))
    }

    fn publish(&self, file: &Staged) -> Result<bool, ConnectorError> {
        let object = self.object(&file.path)?;
        let parts = file.parts.iter().map(|tag| PartId { content_id: tag.clone() }).collect();
        let Err(error) = object.runtime.block_on(object.client.complete_multipart(&object.key, &file.hidden, parts))
        else {
            return Ok(true);
        };
        // Servers differ in what they answer if an upload was completed before.
        match object.look()? {
            Some(meta) if meta.size == file.bytes => Ok(true),
            None if error.to_string().contains("NoSuchUpload") => Ok(false),
            _ => Err(object.failed("publish", error)),
        }
    }

    fn discard(&self, file: &Staged) -> Result<(), ConnectorError> {
        let object = self.object(&file.path)?;
        object.run("abort the upload of", object.client.abort_multipart(&object.key, &file.hidden))
    }

    fn delete(&self, path: &str) -> Result<(), ConnectorError> {
        let object = self.object(path)?;
        match object.runtime.block_on(object.client.delete(&object.key)) {
            Err(object_store::Error::NotFound { .. }) => Ok(()),
            deleted => deleted.map_err(|error| object.failed("remove", error)),
        }
    }
}

struct S3Input {
    object: Object,
    version: Option<String>,
}

impl Input for S3Input {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        let Object { path, key, client, runtime } = &self.object;
        let lost = |detail: &str| ConnectorError::FileLost { path: path.clone(), detail: detail.to_owned() };
        let (end, mut pieces) = (start + length as u64, Vec::new());
        for from in (start..end).step_by(RESPONSE_BYTES_MAX) {
            let range = from..end.min(from + RESPONSE_BYTES_MAX as u64);
            let wanted = range.end - range.start;
            let options =
                GetOptions { if_match: self.version.clone(), range: Some(range.into()), ..GetOptions::default() };
            pieces.push(match runtime.block_on(async { client.get_opts(key, options).await?.bytes().await }) {
                Ok(piece) if piece.len() as u64 == wanted => piece,
                Err(object_store::Error::NotFound { .. }) => return Err(lost("it does not exist")),
                Ok(_) | Err(object_store::Error::Precondition { .. }) => return Err(lost("it was replaced")),
                Err(error) => return Err(self.object.failed("read", error)),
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
            staged.hidden = object.run("write", object.client.create_multipart(&object.key))?;
        }
        staged.bytes += part.len() as u64;
        let request =
            object.client.put_part(&object.key, &staged.hidden, staged.parts.len(), std::mem::take(part).into());
        staged.parts.push(object.run("write", request)?.content_id);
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
        let Self { object, staged, .. } = self;
        if staged.hidden.is_empty() {
            return Ok(());
        }
        object.run("abort the upload of", object.client.abort_multipart(&object.key, &staged.hidden))
    }
}
