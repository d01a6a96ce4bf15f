//! What the source and a PostgreSQL target say about themselves. This machine may be unable to reach either.

use millrace_connector_api::AccessPolicy;
use millrace_connector_postgres::{PostgresSink, Survey};

use super::plan::Plan;
use crate::commands::mirror::slot::{if_reachable, survey_if_reachable};

/// A side is `None` if it has not answered.
#[derive(Default)]
pub(super) struct Databases {
    pub source: Option<Survey>,
    pub target: Option<Survey>,
}

impl Databases {
    pub async fn ask(plan: &Plan) -> Self {
        let (source, target) = tokio::join!(survey_if_reachable(plan), ask_target(plan));
        Self { source, target }
    }

    /// Returns the name of the only mirror that both reads the source and owns tables in the target.
    pub fn mirror_between(&self) -> Option<&str> {
        let target = self.target.as_ref()?;
        let names: Vec<&str> =
            self.source.as_ref()?.reading_mirrors().filter(|name| target.has_tables_of(name)).collect();
        match names[..] {
            [name] => Some(name),
            _ => None,
        }
    }

    /// Returns a sentence that names the source's other mirrors, one of which the user may have meant.
    pub fn other_mirrors(&self, own_name: &str) -> Option<String> {
        let names: Vec<&str> = self.source.as_ref()?.reading_mirrors().filter(|name| *name != own_name).collect();
        if names.is_empty() {
            return None;
        }
        Some(format!("The source database has other mirrors, which --name selects: {}.", names.join(", ")))
    }
}

async fn ask_target(plan: &Plan) -> Option<Survey> {
    let sink = plan.sink();
    if sink.connector != "postgres" {
        return None;
    }
    if_reachable(async { Ok(PostgresSink::parse(&sink.options)?.survey(&AccessPolicy::unrestricted()).await?) }).await
}
