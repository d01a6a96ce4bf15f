//! Finds a forgotten `--attach` in the upgrade of a program. A trial misses that if the job has secrets or no recent records.

use millrace_sandbox::CompiledComponent;
use millrace_types::BundleId;

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;

impl TenantDispatcher {
    /// Fails if an interpreter would lose its script. Returns a warning if a program loses files that it may need.
    pub(super) async fn check_kept_files(
        &self,
        old: &BundleId,
        new: &BundleId,
        args: &[String],
    ) -> Result<Option<String>, DispatcherError> {
        let Some(new) = self.entry_program(new).await? else { return Ok(None) };
        // The upgrade may be the repair of an old bundle that is lost.
        let Ok(Some(old)) = self.entry_program(old).await else { return Ok(None) };
        let (old_files, new_files) = (old.file_paths(), new.file_paths());

        let own_arguments = args.iter().skip_while(|word| *word != "--");
        let mut paths = own_arguments.map(|word| word.trim_start_matches("./").trim_start_matches('/'));
        let missing = paths.find(|path| old_files.contains(path) && !new_files.contains(path));

        // A program in another language may simply ignore the arguments of its predecessor.
        if let Some(path) = missing.filter(|_| old.has_same_code(&new)) {
            return Err(DispatcherError::Invalid(format!(
                "the program's arguments name the file /{path}, which the new upload lacks: repeat --attach, or the \
                 files of the form, in every upgrade"
            )));
        }

        let dropped = missing.or(old_files.first().copied().filter(|_| new_files.is_empty()));
        Ok(dropped.map(|path| format!("the new upload lacks files that the old one had, such as /{path}")))
    }

    /// Returns a bundle's entry component if it is a WASI program.
    async fn entry_program(&self, id: &BundleId) -> Result<Option<CompiledComponent>, DispatcherError> {
        let bundle = self.bundle(id)?;
        let Some(entry) = bundle.entry.as_ref().and_then(|name| bundle.components.get(name)) else { return Ok(None) };

        let bundles = &self.services.bundles;
        if !bundles.is_program(&self.tenant, *entry).await? {
            return Ok(None);
        }
        Ok(Some(bundles.compiled(&self.tenant, *entry).await?))
    }
}
