//! Lists and finds a tenant's mirrors, including those that are jobs of `millrace apply`.

use std::collections::BTreeMap;

use millrace_job_core::declared::{Declaration, Kind};

use super::derived::{definition_of, is_mirror_bundle, name_in};
use super::plan::Snapshots;
use super::stored::Mirror;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mirrors::service::TenantMirrors;

impl TenantMirrors {
    /// Returns the tenant's mirrors, ordered by name.
    pub async fn mirrors(&self) -> Result<Vec<Mirror>, DispatcherError> {
        let mut mirrors: BTreeMap<DeclaredName, Mirror> = BTreeMap::new();
        for name in self.named_jobs().names_of(Kind::Mirror).await? {
            mirrors.extend(self.stored_mirror(&name).await?.map(|mirror| (name, mirror)));
        }

        for applied in self.applied_mirrors().await? {
            if applied.supersedes(mirrors.get(&applied.name))? {
                mirrors.insert(applied.name.clone(), applied);
            }
        }
        Ok(mirrors.into_values().collect())
    }

    pub async fn mirror(&self, name: &DeclaredName) -> Result<Mirror, DispatcherError> {
        let mut found = self.stored_mirror(name).await?;
        if !found.as_ref().is_some_and(Mirror::is_active) {
            for applied in self.applied_mirrors().await? {
                if applied.name == *name && applied.supersedes(found.as_ref())? {
                    found = Some(applied);
                }
            }
        }

        let name = &name.name;
        found.ok_or_else(|| {
            DispatcherError::NotFound(format!("there is no mirror {name}: `millrace mirror list` lists them"))
        })
    }

    pub(super) async fn mirror_to_change(&self, name: &DeclaredName) -> Result<Mirror, DispatcherError> {
        let mirror = self.mirror(name).await?;
        mirror.check_not_applied()?;
        Box::pin(self.check_no_second_job(&mirror)).await?;
        Ok(mirror)
    }

    pub(super) async fn stored_mirror(&self, name: &DeclaredName) -> Result<Option<Mirror>, DispatcherError> {
        Mirror::of(name.clone(), self.named_jobs().current_declaration(name).await?)
    }

    pub(super) async fn applied_mirrors(&self) -> Result<Vec<Mirror>, DispatcherError> {
        let mut mirrors = Vec::new();
        for job in self.named_jobs().names_of(Kind::Applied).await? {
            let (_, declaration) = self.named_jobs().read_declaration(&job).await?;
            mirrors.extend(Box::pin(self.applied_mirror(job, declaration)).await?);
        }
        Ok(mirrors)
    }

    /// Returns `None` if the job is no mirror.
    async fn applied_mirror(
        &self,
        job: DeclaredName,
        declaration: Declaration,
    ) -> Result<Option<Mirror>, DispatcherError> {
        // A first version that has not succeeded may have created its slot.
        let newest = declaration.history.entries.last().map(|entry| &entry.version);
        let Some(version) = declaration.current.as_ref().map(|run| &run.version).or(newest) else { return Ok(None) };
        if !self.dispatcher().bundle(&version.bundle).is_ok_and(|bundle| is_mirror_bundle(&bundle)) {
            return Ok(None);
        }

        let manifest = self.dispatcher().manifest(&version.bundle).await?;
        let Ok(Some(graph)) = manifest.stream_graph() else { return Ok(None) };
        let Some(name) = name_in(&graph.name) else { return Ok(None) };
        let Some(definition) = definition_of(&name.name, graph.nodes.iter(), &version.options) else { return Ok(None) };
        Ok(Some(Mirror { name, declaration, definition, applied_as: Some(job), owed: Snapshots::default() }))
    }
}
