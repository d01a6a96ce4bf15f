//! Lists and finds a tenant's mirrors.

use millrace_job_core::declared::Kind;

use super::stored::Mirror;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mirrors::service::TenantMirrors;

impl TenantMirrors {
    /// Returns the tenant's mirrors, ordered by name.
    pub async fn mirrors(&self) -> Result<Vec<Mirror>, DispatcherError> {
        self.named_jobs().check_release_supports("mirrors with names")?;
        Box::pin(self.adopt_mirrors(None)).await?;

        let mut mirrors = Vec::new();
        for name in self.named_jobs().names_of(Kind::Mirror).await? {
            let declaration = self.named_jobs().current_declaration(&name).await?;
            mirrors.extend(Mirror::of(name, declaration)?);
        }
        Ok(mirrors)
    }

    pub async fn mirror(&self, name: &DeclaredName) -> Result<Mirror, DispatcherError> {
        match self.find_mirror(name).await? {
            Some(mirror) => Ok(mirror),
            None => {
                Box::pin(self.check_mirror_is_not_applied(name)).await?;
                let name = &name.name;
                Err(DispatcherError::NotFound(format!("there is no mirror {name}: `millrace mirror list` lists them")))
            }
        }
    }

    pub(super) async fn mirror_to_change(&self, name: &DeclaredName) -> Result<Mirror, DispatcherError> {
        let mirror = self.mirror(name).await?;
        Box::pin(self.check_no_second_job(&mirror)).await?;
        Ok(mirror)
    }

    async fn find_mirror(&self, name: &DeclaredName) -> Result<Option<Mirror>, DispatcherError> {
        self.named_jobs().check_release_supports("mirrors with names")?;
        Box::pin(self.adopt_mirrors(Some(&name.name))).await?;
        Mirror::of(name.clone(), self.named_jobs().current_declaration(name).await?)
    }
}
