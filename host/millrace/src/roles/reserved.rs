//! Finds the cluster's own files in the configuration, so that jobs are kept away from them.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use millrace_connector_api::{Contents, FileRoots, Reserved};
use millrace_rest::AuditLog;
use millrace_storage::StorageLocation;

use crate::config::{self, Configuration};
use crate::roles::own_key::{KEY_FILE, NEW_KEY_FILE};

/// The folder with what tenants store. No tenant can have this name.
pub(crate) const TENANTS: &str = "_tenants";

/// The entries that processes create in their data folder, apart from the folder of checkpoints.
const IN_DATA_DIR: Contents = Contents::Named(&[
    "metadata.redb",
    "metadata.redb.new",
    millrace_jobmanager::MOUNTS_FILE,
    KEY_FILE,
    NEW_KEY_FILE,
    TENANTS,
    "blobs",
    "compiled",
    "local-state",
    "logs",
    "state",
    "taskmanager-#",
    "taskmanagers",
]);

/// Returns the roots without the files of the cluster that this process knows of.
///
/// An option may name a folder that users have files in too, such as a file root itself or `/tmp`. Only the cluster's
/// entries are reserved there. Any other folder is reserved as a whole.
pub(crate) fn exclude(configuration: &Configuration, roots: &FileRoots) -> Result<FileRoots> {
    let s3_roots = config::split_roots(configuration.text(config::FILE_ROOTS)).1;
    let named = |location: StorageLocation, contents| {
        let is_shared = match &location {
            StorageLocation::Local(path) => roots.may_have_files_in(path),
            StorageLocation::S3 { .. } => {
                let mut s3_roots = s3_roots.iter().filter_map(|root| StorageLocation::parse(root).ok());
                roots.is_unrestricted() || s3_roots.any(|root| root.is_within(&location))
            }
        };
        Reserved { path: path_of(&location), contents, is_shared }
    };
    let local = |path: &Path| std::path::absolute(path).with_context(|| format!("cannot find {}", path.display()));
    let data_dir = StorageLocation::Local(local(Path::new(configuration.text(config::DATA_DIR)))?);
    let mut reserved = vec![named(data_dir.clone(), IN_DATA_DIR)];
    let storage = configuration.location(config::HA_STORAGE_DIR)?;
    let in_storage = storage.iter().flat_map(|storage| ["blob", TENANTS].map(|name| storage.join(name)));
    reserved.extend(in_storage.map(|folder| Reserved::whole(path_of(&folder))));
    // Jobs may still have checkpoints in a default folder after the options have changed.
    for folder in storage.iter().chain([&data_dir]).map(|folder| path_of(&folder.join("checkpoints"))) {
        reserved.push(Reserved { contents: Contents::Checkpoints, ..Reserved::whole(folder) });
    }
    let stated = [(config::CHECKPOINT_DIR, Contents::Checkpoints), (config::SAVEPOINT_DIR, Contents::Savepoints)];
    for (key, contents) in stated {
        reserved.extend(configuration.location(key)?.map(|folder| named(folder, contents)));
    }
    for folder in config::split_folders(configuration.text(config::LOCAL_DIRS)) {
        let contents = Contents::Named(&["millrace-#"]);
        reserved.push(Reserved { path: local(Path::new(folder))?, contents, is_shared: true });
    }
    for path in configuration.private_paths() {
        let path = local(&path)?;
        let is_shared = path.is_dir() && roots.may_have_files_in(&path);
        reserved.push(Reserved { is_shared, ..Reserved::whole(path) });
    }
    let compile_cache = configuration.compile_cache(&path_of(&data_dir))?;
    reserved.push(Reserved::whole(compile_cache.join(millrace_sandbox::CACHE_SUBDIRECTORY)));
    for file in configuration.audit_log()?.iter().flat_map(AuditLog::files) {
        reserved.push(Reserved::whole(local(&file)?));
    }
    Ok(roots.without(reserved))
}

fn path_of(location: &StorageLocation) -> PathBuf {
    match location {
        StorageLocation::Local(path) => path.clone(),
        StorageLocation::S3 { .. } => location.to_string().into(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_types::TenantId;

    use super::*;

    /// Checks which paths below a root the jobs of a tenant reach. In the options, `@` stands for the root.
    fn check(options: &[&str], tenant: &str, reached: &[&str], refused: &[&str]) {
        let root = tempfile::tempdir().unwrap();
        let define: Vec<String> = options.iter().map(|it| it.replace('@', root.path().to_str().unwrap())).collect();
        let configuration = Configuration::load(None, &define).unwrap();
        let roots = exclude(&configuration, &FileRoots::only([root.path()]).unwrap()).unwrap();
        let roots = roots.of_tenant(&TenantId::new(tenant).unwrap());
        for (paths, expected) in [(reached, true), (refused, false)] {
            for path in paths {
                let resolved = roots.resolve(root.path().join(path).to_str().unwrap());
                assert_eq!(resolved.is_ok(), expected, "{options:?}: {tenant}, {path}: {resolved:?}");
            }
        }
    }

    #[test]
    fn jobs_reach_their_files_and_not_the_clusters_however_the_folders_nest() {
        let job = "0123456789abcdef0123456789abcdef";
        let inside = ["high-availability.storageDir=@/millrace"];
        check(&inside, "default", &["out", "millrace-2/blob"], &["millrace/blob/acme", "millrace/checkpoints"]);
        check(&inside, "millrace", &["millrace/out"], &["millrace/blob", "millrace/checkpoints/acme"]);
        let same = ["high-availability.storageDir=@"];
        check(&same, "default", &["", "out", "acme/blob"], &["blob", "checkpoints/acme"]);
        check(&same, "blob", &[], &["blob", "blob/acme"]);
        check(&["data.dir=@/data"], "data", &[], &["data", "data/metadata.redb", "data/new"]);
        check(&["data.dir=@"], "default", &["in.txt"], &["metadata.redb", "compiled/a", "taskmanager-2/state"]);
        check(&["data.dir=@"], "default", &[], &[KEY_FILE, NEW_KEY_FILE]);
        check(&["execution.checkpointing.dir=@/state"], "default", &["out"], &["state", "state/acme"]);
        check(&["execution.checkpointing.dir=@"], "acme", &["acme/out"], &[&format!("acme/{job}/shared")]);
        check(&["execution.checkpointing.savepoint-dir=@/saved"], "saved", &[], &["saved/acme"]);
        check(&["taskmanager.sandbox.compile.cache=@"], "default", &["out"], &["machine-code/acme/a.cwasm"]);
        let private = ["secrets.dir=@/secrets", "security.ssl.internal.keystore=@/keys", "security.audit.file=@/audit"];
        check(&private, "default", &["out"], &["secrets/acme/password", "keys/tls.key", "audit"]);
    }
}
