//! Names a mirror, and hashes its URLs independently of their spelling.
//!
//! The name determines the replication slot and the owner of the target tables, so it never changes. The cluster knows it
//! only from the names of the mirror's jobs and graphs, `mirror of DATABASE (NAME)`, by which release 0.4 finds them too.
//! The JobManager's `mirrors/legacy.rs` relies on these names too.

use anyhow::Result;
use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_jobmanager::mirror_name;
use millrace_storage::digest_of;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::cli::MirrorFlags;

const GENERATED_NAME_DIGITS: usize = 12;

/// Returns the name that a new mirror gets.
pub(super) fn name(options: &MirrorFlags) -> Result<String> {
    let name = options.name.clone().unwrap_or_else(|| generated_name(options));
    Ok(mirror_name(&name)?)
}

/// Release 0.4 named its slots in the same way.
pub(super) fn generated_name(options: &MirrorFlags) -> String {
    hash(&format!("{} {}", options.from(), options.to()), GENERATED_NAME_DIGITS)
}

pub(super) fn is_generated(name: &str) -> bool {
    name.len() == GENERATED_NAME_DIGITS && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(super) fn name_of_job(job_name: &str) -> Option<&str> {
    let (_, name) = job_name.strip_prefix("mirror of ")?.strip_suffix(')')?.rsplit_once(" (")?;
    Some(name)
}

pub(super) fn default_slot(name: &str) -> String {
    format!("{MIRROR_SLOT_PREFIX}{name}")
}

pub(super) fn is_default_slot(slot: &str) -> bool {
    slot.starts_with(MIRROR_SLOT_PREFIX)
}

/// Stands for a text that later commands compare, but that viewers of the job should not read.
pub(super) fn short_hash(text: &str) -> String {
    hash(text, 10)
}

fn hash(text: &str, digits: usize) -> String {
    let digest = digest_of(text.as_bytes()).to_string();
    format!("{:.digits$}", digest.rsplit(':').next().unwrap_or_default())
}

/// Returns a hash of both databases without their servers.
pub(super) fn databases(from: &str, to: &str) -> String {
    let (_, database) = normalized(from, "");
    let (_, target) = normalized(to, &database);
    short_hash(&format!("{database} {target}"))
}

/// Returns a hash of where a sink writes within its server. It reads the options, because `--sink` can override `--to`.
pub(super) fn destination(sink: &Value) -> String {
    let (_, database) = normalized(sink["url"].as_str().unwrap_or_default(), "");
    let warehouse = sink["catalog"]["warehouse"].as_str().unwrap_or_default().trim_end_matches('/');
    short_hash(&format!("{database} {warehouse} {} {}", sink["namespace"], sink["topic-prefix"]))
}

/// Names where a sink writes, for messages. It omits the server and the warehouse, which viewers of the job should not see.
pub(super) fn destination_label(sink: &Value) -> String {
    if let Some(url) = sink["url"].as_str() {
        let (_, database) = normalized(url, "");
        format!("the database {database:?}")
    } else if let Some(prefix) = sink["topic-prefix"].as_str() {
        format!("the topic prefix {prefix:?}")
    } else {
        format!("the namespace {}", sink["namespace"])
    }
}

/// Returns a hash of the source and one of the target, each with its servers.
pub(super) fn addresses(from: &str, to: &str) -> (String, String) {
    let (source_server, database) = normalized(from, "");
    let (target_server, target) = normalized(to, &database);
    (short_hash(&format!("{source_server}/{database}")), short_hash(&format!("{target_server}/{target}")))
}

/// Returns the servers of a URL, and the place within them. Namespaces and topics default to the source's `database`.
fn normalized(url: &str, database: &str) -> (String, String) {
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().trim_end_matches('/').to_owned();
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (user, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let parameter = |prefix: &str| query.rsplit('&').find_map(|pair| pair.strip_prefix(prefix));
    let path_or = |default| if path.is_empty() { default } else { path };

    let (default_port, place) = match scheme {
        "kafka" => (9092, decoded(path_or(database))),
        "iceberg+http" | "iceberg+https" => {
            let parts =
                [path, parameter("warehouse=").unwrap_or_default(), parameter("namespace=").unwrap_or(database)];
            (if scheme == "iceberg+http" { 80 } else { 443 }, parts.map(decoded).join(" "))
        }
        _ => (5432, decoded(parameter("dbname=").unwrap_or(path_or(parameter("user=").unwrap_or(user))))),
    };

    let server = |address: &str| {
        let (host, port) = millrace_types::host_and_port(address).unwrap_or((address, default_port));
        match host.trim_end_matches('.').to_lowercase().as_str() {
            "127.0.0.1" | "[::1]" => format!("localhost:{port}"),
            host => format!("{host}:{port}"),
        }
    };
    let mut servers: Vec<String> = hosts.split(',').map(server).collect();
    servers.sort();
    (servers.join(","), place)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn addresses_depend_on_the_places_and_not_on_their_spelling() {
        let spellings = [
            ["postgres://a@db/copy", "postgresql://b@DB.:5432/c%6Fpy?sslmode=require"],
            ["postgres://a@db:5433/copy", "postgres://copy@db:5433"],
            ["postgres://a@localhost/copy", "postgres://a@127.0.0.1/other?dbname=copy"],
            ["kafka://a:9092,b:9092", "kafka://b:9092,a:9092/shop"],
            ["iceberg+https://c?warehouse=s3://w", "iceberg+https://c:443/?namespace=shop&warehouse=s3%3A//w"],
            ["iceberg+https://c?warehouse=s3://w&namespace=n", "iceberg+https://c?namespace=n&warehouse=s3://w/"],
        ];
        let mut routes = BTreeSet::new();
        for [one, other] in spellings {
            let found = addresses("postgres://a@db/shop", one);
            assert_eq!(found, addresses("postgresql://b@db:5432/shop", other), "{other}");
            assert!(routes.insert(found), "{one}");
        }
    }
}
