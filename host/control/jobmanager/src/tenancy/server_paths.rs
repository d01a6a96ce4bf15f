//! Removes the cluster's own directories and buckets from a text that a tenant reads.
//!
//! Errors are logged and stored with all their details. This is applied when one is sent to a tenant.

use std::cmp::Reverse;

use millrace_types::TenantId;

use crate::options::JobManagerOptions;
use crate::tenancy::folders;

const SERVER: &str = "<server>";

/// The beginning of the name of a TaskManager's directory. The leader does not know the rest of that path.
const TASK_MANAGER: &str = "/taskmanager-";

/// How far a path is searched for that name.
const PATH_BYTES_MAX: usize = 256;

/// How the errors of the S3 library begin. They continue with the endpoint, the bucket and the server's response.
const S3_ERRORS: [&str; 4] = ["Generic S3 error", "The operation lacked ", "Object at location ", "Error performing "];

/// Locations, longest first, and what one tenant reads in their place.
#[derive(Debug)]
pub struct ServerPaths(Vec<(String, String)>);

impl ServerPaths {
    /// Does no I/O, because the storage may be what has failed.
    pub(crate) fn of(options: &JobManagerOptions, tenant: &TenantId) -> Self {
        let mut names = Vec::new();
        if let Some(own) = folders::own_folder(options, tenant) {
            names.extend([(format!("{}/", own.path), "files://".to_owned()), (own.path, "files://".to_owned())]);
        }
        // A tenant uses these by their paths, even if they lie in a directory of the cluster.
        let roots = options.policy.files.of_tenant(tenant);
        names.extend(roots.folders().iter().map(|root| (root.display().to_string(), root.display().to_string())));

        let mut add = |path: String, name: &str| names.push((path.trim_end_matches('/').to_owned(), name.to_owned()));
        add(folders::savepoints(options, tenant).to_string(), "<savepoints>");
        options.savepoint_dir.iter().for_each(|folder| add(folder.to_string(), "<savepoints>"));
        add(options.checkpoint_dir.to_string(), "<checkpoints>");
        add(options.tenants_dir.parent().to_string(), SERVER);
        add(options.storage.scratch().display().to_string(), SERVER);
        roots.reserved_paths().for_each(|path| add(path.display().to_string(), SERVER));

        // Guests have a `/` and a `/tmp` of their own.
        names.retain(|(path, _)| !["", "/", "/tmp"].contains(&path.as_str()));
        names.sort_by_key(|(path, _)| Reverse(path.len()));
        Self(names)
    }

    /// Returns false if no part of a text, or of its JSON form, needs to be hidden.
    pub fn may_be_in(&self, text: &[u8]) -> bool {
        let mut signs = self.0.iter().map(|(path, _)| path.as_str()).chain(S3_ERRORS).chain([TASK_MANAGER]);
        signs.any(|sign| memchr::memmem::find(text, sign.as_bytes()).is_some())
    }

    pub fn hide(&self, text: &str) -> String {
        let mut lines = text.split('\n').peekable();
        let mut shown = Vec::new();
        while let Some(line) = lines.next() {
            match S3_ERRORS.iter().filter_map(|start| line.find(start)).min().filter(|_| self.names_own_bucket(line)) {
                Some(at) => {
                    shown.push(self.renamed(&line[..at]) + "a request to S3 has failed, and an admin can see why");
                    // The response is XML, and may have several lines.
                    while lines.next_if(|line| line.trim_start().starts_with('<')).is_some() {}
                }
                None => shown.push(self.renamed(line)),
            }
        }
        shown.join("\n")
    }

    /// Tells an error of the cluster's storage from one of the tenant's own bucket or API.
    fn names_own_bucket(&self, line: &str) -> bool {
        let mut buckets = self.0.iter().filter_map(|(path, _)| path.strip_prefix("s3://")?.split('/').next());
        buckets.any(|bucket| line.split(&format!("/{bucket}")).skip(1).any(|after| !after.starts_with(is_in_name)))
    }

    fn renamed(&self, line: &str) -> String {
        let (mut shown, mut rest) = (String::new(), line);
        while let Some(next) = rest.chars().next() {
            let is_in_path =
                shown.ends_with(|last: char| is_in_name(last) || last == '/') && !shown.ends_with("file://");
            let may_begin = !is_in_path && (next == '/' || rest.starts_with("s3://"));
            let (name, after) =
                may_begin.then(|| self.name_at(rest)).flatten().unwrap_or(rest.split_at(next.len_utf8()));
            shown += name;
            rest = after;
        }
        shown
    }

    /// If a text begins with one of the locations, returns its name and the remaining text.
    fn name_at<'a>(&'a self, text: &'a str) -> Option<(&'a str, &'a str)> {
        for (path, name) in &self.0 {
            let after = text.strip_prefix(path.as_str());
            if let Some(after) = after.filter(|after| path.ends_with('/') || !after.starts_with(is_in_name)) {
                return Some((name.as_str(), after));
            }
        }

        let path = text
            .get(..text.floor_char_boundary(PATH_BYTES_MAX))?
            .split([' ', '"'])
            .next()
            .filter(|it| it.starts_with('/'))?;
        let number = &text[path.find(TASK_MANAGER)? + TASK_MANAGER.len()..];
        let after = number.trim_start_matches(|digit: char| digit.is_ascii_digit());
        (after.len() < number.len() && !after.starts_with(is_in_name)).then_some((SERVER, after))
    }
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '-' | '_')
}

#[cfg(test)]
mod tests {
    use millrace_storage::{S3Options, StorageAccess, StorageLocation};

    use super::*;

    fn check(storage: &str, cases: &[(&str, &str)]) {
        let storage = StorageLocation::parse(storage).unwrap();
        let options = JobManagerOptions {
            storage: StorageAccess::new(S3Options::default(), "/srv/jm".into()),
            checkpoint_dir: storage.join("checkpoints"),
            tenants_dir: storage.join("_tenants"),
            ..JobManagerOptions::default()
        };
        let paths = ServerPaths::of(&options, &TenantId::new("acme").unwrap());
        for (text, expected) in cases {
            assert_eq!(paths.hide(text), *expected);
            assert!(text == expected || paths.may_be_in(text.as_bytes()), "{text}");
        }
    }

    #[test]
    fn directories_of_the_cluster_get_the_names_that_a_tenant_knows() {
        let cases = [
            ("cannot open \"/mnt/ha/_tenants/acme/files/in/é.txt\"", "cannot open \"files://in/é.txt\""),
            ("/mnt/ha/_tenants/acme/savepoints/savepoint-1 is missing", "<savepoints>/savepoint-1 is missing"),
            ("a\nfile:///mnt/ha/checkpoints/acme/chk-1: b\n", "a\nfile://<checkpoints>/acme/chk-1: b\n"),
            ("cannot store it in /srv/jm. (/mnt/ha/blob/x)", "cannot store it in <server>. (<server>/blob/x)"),
            ("cannot write /opt/tm/taskmanager-12/state/a: full", "cannot write <server>/state/a: full"),
        ];
        check("/mnt/ha", &cases);
    }

    #[test]
    fn other_paths_and_messages_stay() {
        let texts = [
            "/mnt/hat/a, /home/mnt/ha and /tmp/a",
            "http://example.com/srv/jm /in/taskmanager-logs",
            "Error performing GET https://api.example.com/v1/pay: 402 card declined",
            "cannot read s3://vault-2/a: Generic S3 error: Error performing GET http://s3.example/vault-2/a",
        ];
        for storage in ["/mnt/ha", "s3://vault/eu"] {
            check(storage, &texts.map(|text| (text, text)));
        }
    }

    #[test]
    fn an_error_of_s3_loses_its_bucket_and_endpoint() {
        let text = "cannot write s3://vault/eu/checkpoints/a: The operation lacked the necessary privileges to complete \
                    for path eu/checkpoints/a: Error performing PUT http://s3.internal/vault/eu/checkpoints/a in 1ms - \
                    403 Forbidden: <?xml version=\"1.0\"?>\n<Error><BucketName>vault</BucketName></Error>\nWhat to do: b";
        let expected =
            "cannot write <checkpoints>/a: a request to S3 has failed, and an admin can see why\nWhat to do: b";
        check("s3://vault/eu", &[(text, expected)]);
    }
}
