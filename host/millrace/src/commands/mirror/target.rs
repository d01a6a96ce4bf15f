//! Warns about a target: the earlier records of Kafka topics, and the privileges, triggers, foreign keys and sequences
//! of a PostgreSQL database, if this machine can reach it.

use millrace_connector_api::AccessPolicy;
use millrace_connector_postgres::{PostgresSink, selects_table};
use millrace_jobmanager::MirrorPlan;
use serde::Deserialize;

use super::slot::LOOKUP_TIMEOUT;
use crate::progress::Progress;

const TRIGGERS: &str = "They fire on the mirror's writes, and can make the copy differ from the source. Turn off those that \
                        the source has too, with ALTER TABLE … DISABLE TRIGGER";

const FOREIGN_KEYS: &str = "Unless the mirror can bypass them, a table pauses if it violates one, or if an ON DELETE action \
                            would lose rows. Drop them to avoid that";

pub(super) const EARLIER_RECORDS: &str = "\
    Warning: --overwrite sends a truncate event, but no tombstones for a topic's earlier records. Consumers that ignore \
    truncates keep the rows that were deleted meanwhile, and outdated rows if the topic has gained partitions. For such \
    consumers, stop the mirror, recreate its topics, and rerun this command.";

pub(super) async fn warn(plan: &MirrorPlan, progress: &Progress) {
    let sink = plan.sink();
    if sink.connector == "kafka" && plan.source["truncate-first"] == true {
        progress.warn(EARLIER_RECORDS);
    }
    if sink.connector != "postgres" {
        return;
    }

    let lookup = async {
        let sink = PostgresSink::parse(&sink.options)?;
        let policy = AccessPolicy::unrestricted();
        if let Some(warning) = sink.privilege_warning(&policy).await? {
            progress.warn(&format!("Warning: {warning}."));
        }
        sink.tables_with_triggers(&policy).await
    };
    let Ok(Ok(mut tables)) = tokio::time::timeout(LOOKUP_TIMEOUT, Box::pin(lookup)).await else {
        progress.note(
            "The target's privileges, triggers, foreign keys and sequences could not be checked from this machine. \
             It needs access to the target, and each secret NAME as the environment variable MILLRACE_SECRET_NAME.",
        );
        return;
    };
    tables.retain(|(name, _)| selects(plan, name));

    for (is_foreign_key, what, advice) in [(false, "enabled triggers", TRIGGERS), (true, "foreign keys", FOREIGN_KEYS)]
    {
        let names: Vec<&str> =
            tables.iter().filter(|(_, kind)| *kind == is_foreign_key).map(|(name, _)| name.as_str()).collect();
        if !names.is_empty() {
            progress.warn(&format!("Warning: the target has {what} on {}. {advice}.", names.join(", ")));
        }
    }
    warn_about_sequences(plan, progress).await;
}

pub(super) async fn warn_about_sequences(plan: &MirrorPlan, progress: &Progress) {
    let sink = plan.sink();
    if sink.connector != "postgres" {
        return;
    }

    let lookup =
        async { PostgresSink::parse(&sink.options)?.tables_with_sequences(&AccessPolicy::unrestricted()).await };
    let Ok(Ok(tables)) = tokio::time::timeout(LOOKUP_TIMEOUT, Box::pin(lookup)).await else { return };
    if let Some(table) = tables.iter().find(|name| selects(plan, name)) {
        progress.warn(&format!(
            "Warning: a mirror does not advance the target's sequences, such as that of {table}. Set them before an \
             application writes to the target; see \"Switching to the copy\" in docs/connect/mirror.md."
        ));
    }
}

/// Returns whether the mirror copies `SCHEMA.TABLE`.
fn selects(plan: &MirrorPlan, name: &str) -> bool {
    let patterns = |option: &str| Vec::<String>::deserialize(&plan.source[option]).unwrap_or_default();
    let (schema, table) = name.split_once('.').unwrap_or_default();
    selects_table(&patterns("include"), &patterns("exclude"), schema, table)
}
