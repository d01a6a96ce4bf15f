//! Checks definitions, and applies changes to them. Contacts no server.

use std::collections::BTreeMap;

use millrace_connector_api::ConnectorError;
use millrace_rest_api::{MirrorChange, MirrorDefinition};
use serde_json::Value;

use super::plan::{MirrorPlan, Snapshots, invalid};
use crate::error::DispatcherError;

/// Maximum size of a definition as JSON. Every revision of the declaration has several of them.
const DEFINITION_BYTES_MAX: usize = 256 * 1024;

pub(super) const OTHER_SOURCE: &str = "--from names another database, so the mirror's replication slot would be left \
                                       behind: remove the mirror, and create it again";

/// The connector options that would override a field of the definition, each with the flag to use instead.
const RESERVED_SOURCE_OPTIONS: [(&str, &str); 7] = [
    ("url", "--from"),
    ("include", "--table"),
    ("exclude", "--exclude"),
    ("exclude-columns", "--exclude-column"),
    ("truncate-first", "--overwrite"),
    ("resync", "`millrace mirror resync`"),
    ("resync-id", "`millrace mirror resync`"),
];
const RESERVED_SINK_OPTIONS: [(&str, &str); 4] =
    [("url", "--to"), ("catalog.url", "--to"), ("properties.bootstrap.servers", "--to"), ("source", "--source")];

/// Returns the plan of a definition that may be stored.
pub(super) fn checked_plan(
    name: &str,
    definition: &MirrorDefinition,
    snapshots: &Snapshots,
) -> Result<MirrorPlan, DispatcherError> {
    if serde_json::to_vec(definition).map_err(invalid)?.len() > DEFINITION_BYTES_MAX {
        return Err(invalid(format!(
            "the mirror's settings exceed the limit of {DEFINITION_BYTES_MAX} bytes: use patterns with * for its tables"
        )));
    }
    check_options("source", &definition.source, &RESERVED_SOURCE_OPTIONS)?;
    check_options("sink", &definition.sink, &RESERVED_SINK_OPTIONS)?;

    // The connectors reject literal credentials in their options, and in the URLs that they get.
    let plan = MirrorPlan::new(name, definition, snapshots)?;
    millrace_connector_registry::source(&plan.source()).map_err(|error| invalid(explained(&error)))?;
    millrace_connector_registry::sink(&plan.sink()).map_err(|error| invalid(explained(&error)))?;

    // An option can replace the part of `to` that a sink would have rejected.
    if plan.sink().connector != "postgres" && may_have_credentials(&definition.to) {
        return Err(invalid(
            "--to must not contain a user or properties: pass them with --sink, and passwords as secrets",
        ));
    }
    Ok(plan)
}

fn check_options(
    side: &str,
    given: &BTreeMap<String, Value>,
    reserved: &[(&str, &str)],
) -> Result<(), DispatcherError> {
    for (option, flag) in reserved {
        let members = format!("{option}.");
        if given.keys().any(|key| key == option || key.starts_with(&members)) {
            return Err(invalid(format!("a mirror sets the {side} option \"{option}\" itself: use {flag} instead")));
        }
    }

    // A literal credential in the group would be stored, but the connector would see only its replacement.
    for group in given.keys() {
        let prefix = format!("{group}.");
        if let Some(member) = given.keys().find(|key| key.starts_with(&prefix)) {
            let is_property = group.starts_with("properties.");
            if !is_property {
                return Err(invalid(format!("the {side} options \"{group}\" and \"{member}\" overlap: set only one")));
            }
        }
    }
    Ok(())
}

fn may_have_credentials(url: &str) -> bool {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let has_user = rest.split(['/', '?']).next().is_some_and(|authority| authority.contains('@'));
    has_user || (scheme == "kafka" && rest.contains(['?', '=']))
}

pub(super) fn explained(error: &ConnectorError) -> String {
    match error.remedy() {
        Some(remedy) => format!("{error}\nWhat to do: {remedy}"),
        None => error.to_string(),
    }
}

/// Returns a definition in which only what the change names is different.
pub(super) fn altered(old: &MirrorDefinition, change: &MirrorChange) -> Result<MirrorDefinition, DispatcherError> {
    let mut new = old.clone();
    if let Some(from) = &change.from {
        new.from.clone_from(from);
    }
    if let Some(to) = &change.to {
        new.to.clone_from(to);
    }

    edit_patterns(&mut new.tables, &change.add_tables, &change.drop_tables, "table patterns")?;
    edit_patterns(&mut new.exclude, &change.exclude, &change.include, "excluded tables")?;
    edit_patterns(&mut new.exclude_columns, &change.exclude_columns, &change.include_columns, "excluded columns")?;
    if new.tables.is_empty() {
        return Err(invalid("the mirror would have no tables: add another pattern, or remove the mirror"));
    }

    for (options, changed, side) in [(&mut new.source, &change.source, "source"), (&mut new.sink, &change.sink, "sink")]
    {
        for (key, value) in changed {
            let value = if value.is_null() { None } else { Some(value.clone()) };
            edit_option(options, key, value, side)?;
        }
    }
    for (key, value) in &change.options {
        edit_option(&mut new.options, key, value.clone(), "job")?;
    }
    Ok(new)
}

fn edit_patterns(
    patterns: &mut Vec<String>,
    added: &[String],
    removed: &[String],
    what: &str,
) -> Result<(), DispatcherError> {
    for pattern in removed {
        if !patterns.contains(pattern) {
            return Err(invalid(format!(
                "the mirror's {what} are {patterns:?}, so {pattern:?} cannot be removed: repeat one of them exactly. To \
                 leave out a table that a pattern matches, use --exclude"
            )));
        }
    }

    patterns.retain(|pattern| !removed.contains(pattern));
    for pattern in added {
        if !patterns.contains(pattern) {
            patterns.push(pattern.clone());
        }
    }
    Ok(())
}

fn edit_option<T>(
    options: &mut BTreeMap<String, T>,
    key: &str,
    value: Option<T>,
    side: &str,
) -> Result<(), DispatcherError> {
    if let Some(value) = value {
        options.insert(key.to_owned(), value);
    } else if options.remove(key).is_none() {
        let keys: Vec<&String> = options.keys().collect();
        return Err(invalid(format!(
            "the mirror does not set the {side} option {key:?}, only {keys:?}. With --unset, a connector's option is \
             called source.KEY or sink.KEY"
        )));
    }
    Ok(())
}

/// Refuses a change after which the target would be incomplete, a slot would be left behind, or hidden data copied.
pub(super) fn check_change(old: &MirrorPlan, new: &MirrorPlan, change: &MirrorChange) -> Result<(), DispatcherError> {
    if old.slot() != new.slot() {
        return Err(invalid("a mirror cannot change its replication slot: remove the mirror, and create it again"));
    }
    // New snapshots skip the source's check that it has the mirror's slot.
    if !old.reads_same_database_as(new) && (change.overwrite || !change.resync.is_empty()) {
        return Err(invalid(OTHER_SOURCE));
    }
    if !change.overwrite && old.destination() != new.destination() {
        return Err(invalid(
            "the mirror has written to another database, warehouse, namespace or topic prefix, so the new one would \
             lack the earlier rows\nTo move the mirror and copy all tables again, add --overwrite.",
        ));
    }
    if change.overwrite && !change.resync.is_empty() {
        return Err(invalid("overwrite copies all tables, so it cannot be combined with resync"));
    }
    Ok(())
}

/// Refuses to discard the state that knows which excluded tables and columns were renamed.
pub(super) fn check_forgets_no_renames(old: &MirrorDefinition, change: &MirrorChange) -> Result<(), DispatcherError> {
    let has_exclusions = !old.exclude.is_empty() || !old.exclude_columns.is_empty();
    if change.overwrite && has_exclusions && !change.forget_renames {
        return Err(invalid(
            "--overwrite would copy excluded tables and columns that were renamed since\n\
             Resync '*' instead, which keeps them excluded. Or check that the exclusions cover their current names, \
             and add --forget-renames.",
        ));
    }
    Ok(())
}

/// Returns whether `new` may leave out a table or column that `old` copies.
pub(super) fn excludes_more(old: &MirrorDefinition, new: &MirrorDefinition) -> bool {
    let has_further = |more: &[String], fewer: &[String]| more.iter().any(|pattern| !fewer.contains(pattern));
    has_further(&new.exclude, &old.exclude)
        || has_further(&new.exclude_columns, &old.exclude_columns)
        || has_further(&old.tables, &new.tables)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::json;

    use super::*;

    fn definition() -> MirrorDefinition {
        serde_json::from_value(json!({
            "from": "postgres://cdc@db/shop", "to": "kafka://broker:9092/shop", "tables": ["*"],
            "exclude": ["*_tmp"], "excludeColumns": ["users.password"],
            "source": { "password": "${secret:shop}" }, "options": { "parallelism.default": "1" },
        }))
        .unwrap()
    }

    fn change(json: Value) -> MirrorChange {
        serde_json::from_value(json).unwrap()
    }

    fn refusal(json: Value) -> String {
        let change = change(json);
        let plan = |definition: &MirrorDefinition| MirrorPlan::new("shop", definition, &Snapshots::default()).unwrap();
        let outcome = altered(&definition(), &change).and_then(|new| {
            check_change(&plan(&definition()), &plan(&new), &change)?;
            check_forgets_no_renames(&definition(), &change)
        });
        outcome.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_change_keeps_everything_that_it_does_not_name() {
        assert_eq!(altered(&definition(), &change(json!({}))).unwrap(), definition());

        let edits = json!({ "exclude": ["logs"], "sink": { "a": 1 }, "options": { "parallelism.default": null } });
        let expected = MirrorDefinition {
            exclude: vec!["*_tmp".to_owned(), "logs".to_owned()],
            sink: [("a".to_owned(), json!(1))].into(),
            options: BTreeMap::new(),
            ..definition()
        };
        assert_eq!(altered(&definition(), &change(edits)).unwrap(), expected);
    }

    #[test]
    fn settings_that_no_connector_would_see_cannot_hide_a_credential() {
        for key in ["source", "source.password", "url"] {
            let given = [(key.to_owned(), json!("secret"))].into();
            assert!(check_options("sink", &given, &RESERVED_SINK_OPTIONS).is_err(), "{key}");
        }
        let overlapping = [("tls".to_owned(), json!({ "key": "secret" })), ("tls.key".to_owned(), json!("x"))].into();
        assert!(check_options("source", &overlapping, &[]).is_err());

        assert!(may_have_credentials("kafka://broker/shop?sasl.password=secret"));
        assert!(may_have_credentials("iceberg+https://token@catalog"));
        assert!(!may_have_credentials("iceberg+https://catalog?warehouse=abfss://container@account"));
    }

    #[test]
    fn only_changes_that_copy_less_are_one_way() {
        let is_one_way = |json| excludes_more(&definition(), &altered(&definition(), &change(json)).unwrap());
        assert!(is_one_way(json!({ "exclude": ["logs"] })));
        assert!(is_one_way(json!({ "excludeColumns": ["users.mail"], "includeColumns": ["users.password"] })));
        assert!(is_one_way(json!({ "dropTables": ["*"], "addTables": ["orders"] })));
        assert!(!is_one_way(json!({ "include": ["*_tmp"], "addTables": ["sales.*"], "exclude": [] })));
    }

    #[test]
    fn harmful_or_mistyped_changes_are_refused() {
        for (change, expected) in [
            (json!({ "includeColumns": ["users.pasword"] }), "cannot be removed"),
            (json!({ "dropTables": ["*"] }), "no tables"),
            (json!({ "sink": { "timeout": null } }), "does not set"),
            (json!({ "source": { "slot": "other" } }), "cannot change its replication slot"),
            (json!({ "to": "kafka://broker:9092/other" }), "add --overwrite"),
            (json!({ "sink": { "topic-prefix": "other" } }), "add --overwrite"),
            (json!({ "from": "postgres://cdc@db/other", "resync": ["*"] }), "left behind"),
            (json!({ "from": "postgres://cdc@db/shop?dbname=other", "resync": ["*"] }), "left behind"),
            (json!({ "overwrite": true }), "--forget-renames"),
        ] {
            assert!(refusal(change.clone()).contains(expected), "{change}: {}", refusal(change.clone()));
        }

        assert_eq!(refusal(json!({ "to": "kafka://moved:9092/shop" })), "");
        assert_eq!(refusal(json!({ "to": "kafka://broker/other", "overwrite": true, "forgetRenames": true })), "");
    }
}
