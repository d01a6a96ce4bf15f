//! Reads back the files of an upload, so that developers can see, compare and edit what they have deployed.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_rest_api::{CodeFile, VersionCode};
use millrace_sandbox::{is_program, split_files};
use millrace_storage::{SOURCE_MARKER, digest_of};
use millrace_types::{BundleId, Failure};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::bundles::{GENERATED_FILES, LISTED_FILES_MAX};
use crate::error::{DispatcherError, blocking};

/// A larger file is listed without its text.
const FILE_TEXT_BYTES_MAX: usize = 256 * 1024;

/// Maximum size of all texts in one response.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

impl TenantDispatcher {
    /// Returns the files that were uploaded with a bundle's entry component.
    pub async fn code_of(&self, id: &BundleId) -> Result<VersionCode, DispatcherError> {
        let bundle = self.bundle(id)?;
        let Some(entry) = bundle.entry.as_ref().and_then(|name| bundle.components.get(name)) else {
            return Ok(VersionCode { compiled_digest: id.digest().to_string(), ..VersionCode::default() });
        };

        let component = self.services.bundles.component(&self.tenant, *entry).await?;
        let is_sql = id.file_name().ends_with(".sql");
        blocking(move || {
            let (compiled, files) = split_files(&component).map_err(Failure::from)?;
            // A build may have compiled the files into the component, where a new text would have no effect.
            let editable = is_sql || files.contains_key(SOURCE_MARKER) || is_program(&compiled);

            let (files, omitted_files) = describe_files(files);
            Ok(VersionCode { files, omitted_files, editable, compiled_digest: digest_of(&compiled).to_string() })
        })
        .await
    }
}

/// Returns the files to list, and the number of the others.
fn describe_files(files: BTreeMap<String, Bytes>) -> (Vec<CodeFile>, usize) {
    let mut uploaded: Vec<_> = files.into_iter().filter(|(path, _)| !path.starts_with(GENERATED_FILES)).collect();
    // The user's own files are at the top, and must not lose their place to installed packages.
    uploaded.sort_by_key(|(path, _)| path.matches('/').count());
    let omitted = uploaded.len().saturating_sub(LISTED_FILES_MAX);

    let mut room_bytes = TEXT_BYTES_MAX;
    let mut described = Vec::new();
    for (path, content) in uploaded.into_iter().take(LISTED_FILES_MAX) {
        let fits = content.len() <= FILE_TEXT_BYTES_MAX.min(room_bytes);
        let text = if fits { text_of(&content) } else { None };
        room_bytes -= text.as_ref().map_or(0, String::len);

        described.push(CodeFile { path, bytes: content.len() as u64, digest: digest_of(&content).to_string(), text });
    }
    (described, omitted)
}

fn text_of(content: &[u8]) -> Option<String> {
    std::str::from_utf8(content).ok().filter(|text| !text.contains('\0')).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_uploaded_text_of_a_limited_size_is_shown() {
        let files = [
            (SOURCE_MARKER, b"1".to_vec()),
            ("app.py", b"print()\r\n".to_vec()),
            ("large.csv", vec![b'a'; FILE_TEXT_BYTES_MAX + 1]),
            ("model.bin", vec![0xff]),
        ];

        let (described, _) = describe_files(files.map(|(path, content)| (path.to_owned(), content.into())).into());

        let texts: Vec<_> = described.iter().map(|file| (file.path.as_str(), file.text.as_deref())).collect();
        assert_eq!(texts, [("app.py", Some("print()\r\n")), ("large.csv", None), ("model.bin", None)]);
    }

    #[test]
    fn packages_do_not_displace_the_users_own_file() {
        let module = Bytes::from(vec![b'a'; 2 * 1024]);
        let mut files: BTreeMap<_, _> = (0..LISTED_FILES_MAX).map(|n| (format!("a/{n}.py"), module.clone())).collect();
        files.insert("main.py".to_owned(), Bytes::from("pass"));

        let (described, omitted) = describe_files(files);

        assert_eq!((described[0].text.as_deref(), omitted), (Some("pass"), 1));
        assert!(described.iter().flat_map(|file| &file.text).map(String::len).sum::<usize>() <= TEXT_BYTES_MAX);
    }
}
