//! Reads the component's files, for a runtime that has no file system of its own.
//!
//! Files are read in parts, because this module's memory never shrinks.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use wasip2::filesystem::preopens::get_directories;
use wasip2::filesystem::types::{Descriptor, DescriptorFlags, DescriptorType, ErrorCode, OpenFlags, PathFlags};

/// Maximum number of a file's bytes in one answer.
const PART_BYTES_MAX: u64 = 64 * 1024;

/// A request about a path, which is relative to the root. The answer is `null` if the path does not exist.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Returns `{isFolder, size}`.
    Stat(String),
    /// Returns the names in a folder.
    List(String),
    /// Returns the bytes from an offset on, up to a length, as base64. There may be fewer, but none only at the end.
    Bytes(String, u64, u64),
    /// Returns `[text, next offset]` for the UTF-8 from an offset on. At the end, the next offset is `null`.
    Text(String, u64),
}

pub fn answer(request: Request) -> Result<Value> {
    let (Request::Stat(path) | Request::List(path) | Request::Bytes(path, ..) | Request::Text(path, _)) = &request;
    match open(path).and_then(|opened| answer_from(&opened, &request)) {
        Ok(answer) => Ok(answer),
        Err(ErrorCode::NoEntry | ErrorCode::NameTooLong) => Ok(Value::Null),
        Err(code) => Err(Error::msg(format_args!("cannot read /{path}: {}", code.name()))),
    }
}

fn open(path: &str) -> Result<Descriptor, ErrorCode> {
    let (root, _) = get_directories().into_iter().find(|(_, name)| name == "/").ok_or(ErrorCode::NoEntry)?;
    root.open_at(PathFlags::empty(), path, OpenFlags::empty(), DescriptorFlags::READ)
}

fn answer_from(opened: &Descriptor, request: &Request) -> Result<Value, ErrorCode> {
    match *request {
        Request::Stat(_) => {
            let stat = opened.stat()?;
            Ok(json!({ "isFolder": stat.type_ == DescriptorType::Directory, "size": stat.size }))
        }
        Request::List(_) => {
            let entries = opened.read_directory()?;
            let mut names = Vec::new();
            while let Some(entry) = entries.read_directory_entry()? {
                names.push(entry.name);
            }
            Ok(names.into())
        }
        Request::Bytes(_, offset, length) => {
            let (bytes, _) = opened.read(length.min(PART_BYTES_MAX), offset)?;
            Ok(BASE64.encode(bytes).into())
        }
        Request::Text(_, offset) => {
            let (mut bytes, _) = opened.read(PART_BYTES_MAX, offset)?;
            let is_last = offset + bytes.len() as u64 >= opened.stat()?.size;
            if !is_last {
                // The part may end inside a character, which the next part then starts with.
                let unfinished = bytes.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
                bytes.truncate(bytes.len() - unfinished);
            }

            let next_offset = (!is_last).then(|| offset + bytes.len() as u64);
            Ok(json!([String::from_utf8_lossy(&bytes), next_offset]))
        }
    }
}
