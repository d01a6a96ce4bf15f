//! Decides what has to happen before the source can read the tables that match `include`.
//!
//! Invariant: no advice makes the application's statements fail, or takes a right away from anyone.

use super::discovery::{self, Match};
use super::exclusions::Exclusions;
use super::identity::{self, Part};
use super::offset::Offset;
use super::options::{Options, SnapshotMode};
use super::patterns;
use super::publication;
use super::script::{Action, Script, Step};
use crate::catalog::{Table, TableName};
use crate::client::{Connection, identifier};
use crate::error::{Error, Result};
use crate::types::Kinds;

/// Maximum number of tables whose faults an error explains.
const FAULTS_SHOWN_MAX: usize = 8;

/// The parameters are the publication and the slot. A service such as RDS has a role in place of the attribute.
const SERVER: &str = "\
    SELECT quote_ident(rolname), EXISTS (SELECT FROM pg_publication WHERE pubname = $1::text), \
        EXISTS (SELECT FROM pg_publication WHERE pubname = $1::text AND NOT pubviaroot), \
        EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $2::text), \
        CASE WHEN current_setting('wal_level') <> 'logical' THEN 'ALTER SYSTEM SET wal_level = logical; -- and restart the server' END, \
        CASE WHEN rolsuper OR rolreplication THEN NULL \
            WHEN to_regrole('rds_replication') IS NULL THEN format('ALTER ROLE %I REPLICATION;', rolname) \
            WHEN NOT pg_has_role(to_regrole('rds_replication'), 'USAGE') THEN format('GRANT rds_replication TO %I;', rolname) END, \
        CASE WHEN NOT has_database_privilege(current_database(), 'CREATE') \
            THEN format('GRANT CREATE ON DATABASE %I TO %I;', current_database(), rolname) END \
    FROM pg_roles WHERE rolname = current_user";

pub const EXCLUDED_KEY: identity::Fault = ("has an excluded column in its key", "do not exclude that column");

// A table's status has its script on one line, so these are block comments. They contain no names, which could end them.
const ABOUT_REPLICATION: &str = "/* To read changes. PostgreSQL cannot limit this privilege to some tables. */";
const ABOUT_CREATE: &str = "/* To create the publication. */";
const ABOUT_PUBLISHING: &str =
    "/* Only an owner can publish a table, so tables that are created later will need an ALTER PUBLICATION too. */";
const ABOUT_MEMBERSHIP: &str = "/* To publish the tables of this role. It also lets the user change and drop them; to avoid that, set the option slot. */";
const ABOUT_DEFAULT: &str = "/* A table and its partitions need the same replica identity, which must include the primary key. FULL also works. */";
const ABOUT_FULL_WITHOUT_KEY: &str = "/* A table without a key needs FULL to identify its updated and deleted rows. */";
const ABOUT_FULL_ROWS: &str = "/* FULL logs whole old rows, which the options of this source require. */";
const ABOUT_FULL_IN_USE: &str = "/* A table and its partitions need the same replica identity, which must include the primary \
                                 key. DEFAULT also works, but a publication may rely on the present identity. */";

pub enum Obstacle {
    Sql(Script),
    /// A problem that no harmless statement solves: what follows the table's name in a message, and the remedy.
    Fault(identity::Fault),
    /// No sink can create such a table. It has no values to lose, so it does not keep a job from starting.
    NoColumns,
}

impl Obstacle {
    pub fn explain(&self) -> String {
        match self {
            Self::Sql(script) => format!("it requires this SQL to be run: {}", script.short_lines().join(" ")),
            Self::Fault((fault, remedy)) => format!("it {fault}: {remedy}"),
            Self::NoColumns => {
                "it has no columns to copy: add one, or exclude the table (mirror: --exclude)".to_owned()
            }
        }
    }
}

/// A table that matches `include`.
pub struct Candidate {
    pub found: Match,
    pub table: Table,
    pub obstacle: Option<Obstacle>,
}

impl Candidate {
    pub fn rejects_updates_if_published(&self) -> bool {
        let has_virtual_column = self.table.columns.iter().any(|column| column.is_virtual);
        self.found.parts.iter().any(|part| !part.has_identity || part.identity == 'f' && has_virtual_column)
    }
}

pub struct Survey {
    pub candidates: Vec<Candidate>,
    /// What the server, the role and the publication need.
    setup: Script,
    has_slot: bool,
}

struct Adviser<'a> {
    options: &'a Options,
    /// Empty if its name is not known yet.
    publication: &'a str,
    publishes_partitions_singly: bool,
    /// See [`publication::needs_idle_tables`].
    needs_idle_tables: bool,
    /// In SQL.
    user: String,
    version: u32,
}

/// Examines all matching tables, in a number of round trips that does not depend on theirs.
pub async fn survey(connection: &mut Connection, options: &Options, publication: &str) -> Result<Survey> {
    let server = connection.query_one(SERVER, &[publication, options.slot.as_deref().unwrap_or_default()]).await?;
    let has_slot = server.is(3);
    let may_have_slot = has_slot || options.slot.is_none();
    let adviser = Adviser {
        options,
        publication,
        publishes_partitions_singly: server.is(2),
        needs_idle_tables: may_have_slot && publication::needs_idle_tables(connection),
        user: server.get(0)?,
        version: connection.version,
    };

    let matches = discovery::matching(connection, options, publication).await?;
    let names: Vec<TableName> = matches.iter().map(|found| found.name.clone()).collect();
    let tables = Table::find_all(connection, &mut Kinds::default(), &names).await?;
    let mut candidates = Vec::new();
    for (found, table) in matches.into_iter().zip(tables) {
        // Otherwise it has just been dropped.
        let Some(table) = table else { continue };
        let obstacle = match adviser.script(&found, &table) {
            Ok(_) if options.describe && !adviser.has_columns(&table) => Some(Obstacle::NoColumns),
            Ok(script) if script.is_empty() => None,
            Ok(script) => Some(Obstacle::Sql(script)),
            Err(fault) => Some(Obstacle::Fault(fault)),
        };
        candidates.push(Candidate { found, table, obstacle });
    }

    let mut setup = Script::default();
    if options.snapshot != SnapshotMode::InitialOnly {
        setup.general.extend(server.optional(4)?);
        if let Some(grant) = server.optional(5)? {
            setup.general.extend([ABOUT_REPLICATION.to_owned(), grant]);
        }
        let has_publication = server.is(1);
        if !has_publication {
            setup.general.extend(adviser.create_publication(&candidates, server.optional(6)?));
        }
    }
    Ok(Survey { candidates, setup, has_slot })
}

impl Adviser<'_> {
    fn has_columns(&self, table: &Table) -> bool {
        let mut published = table.columns.iter().filter(|column| identity::is_publishable(column, self.version));
        published.any(|column| !self.options.excludes(&table.name, &column.name))
    }

    /// Membership in the owner's role is a last resort, and a new owner could lock the application out.
    fn is_published_by_administrator(&self, found: &Match) -> bool {
        let needs_membership = self.publication.is_empty() && !found.is_owned_by_superuser;
        self.options.publication.is_some() || found.other_owner.is_some() && !needs_membership
    }

    fn create_publication(&self, candidates: &[Candidate], grant_create: Option<String>) -> Vec<String> {
        let name = identifier(self.publication);
        let create = format!("CREATE PUBLICATION {name} WITH {};", publication::settings(self.version));
        let needs_administrator = candidates.iter().any(|it| self.is_published_by_administrator(&it.found));

        if self.options.publication.is_some() {
            vec![create]
        } else if needs_administrator && !self.publication.is_empty() {
            vec![ABOUT_PUBLISHING.to_owned(), create, format!("ALTER PUBLICATION {name} OWNER TO {};", self.user)]
        } else {
            grant_create.map(|grant| vec![ABOUT_CREATE.to_owned(), grant]).unwrap_or_default()
        }
    }

    fn script(&self, found: &Match, table: &Table) -> Result<Script, identity::Fault> {
        let mut script = Script { general: found.missing_grants.clone(), tables: Vec::new() };
        let mut root_actions = Vec::new();
        if found.lacks_select {
            root_actions.push(Action { before: "GRANT SELECT ON ".to_owned(), after: format!(" TO {}", self.user) });
        }

        let mut identity = None;
        if self.options.snapshot != SnapshotMode::InitialOnly {
            let (wanted, comment) = self.identity(found, table)?;
            identity = Some(wanted);
            if found.parts.iter().any(|part| part.identity != wanted) {
                script.general.push(comment.to_owned());
            }

            if !found.is_published && self.is_published_by_administrator(found) {
                root_actions.push(self.publish(found, table)?);
                if self.needs_idle_tables {
                    root_actions.push(Action { before: "LOCK TABLE ".to_owned(), after: " IN SHARE MODE".to_owned() });
                }
            } else if let Some(owner) = &found.other_owner
                && !found.is_published
            {
                script.general.extend([ABOUT_MEMBERSHIP.to_owned(), format!("GRANT {owner} TO {};", self.user)]);
            }
        }

        let mut steps = Vec::new();
        for part in &found.parts {
            let mut actions = Vec::new();
            if identity.is_some_and(|wanted| wanted != part.identity) {
                let setting = if identity == Some('f') { "FULL" } else { "DEFAULT" };
                actions
                    .push(Action { before: "ALTER TABLE ".to_owned(), after: format!(" REPLICA IDENTITY {setting}") });
            }
            let is_root = part.oid == found.oid;
            if is_root {
                actions.append(&mut root_actions);
            }
            if !actions.is_empty() {
                steps.push(Step { oid: part.oid, name: part.name.clone(), is_root, actions });
            }
        }
        if !steps.is_empty() {
            script.tables.push(steps);
        }

        // Whoever can name a table must not be able to add lines to a script that an administrator runs.
        if script.lines().iter().any(|line| line.contains(char::is_control)) {
            return Err(("needs SQL that cannot be printed, because a name contains a control character", "rename it"));
        }
        Ok(script)
    }

    fn publish(&self, found: &Match, table: &Table) -> Result<Action, identity::Fault> {
        if self.publication.is_empty() {
            return Err(("belongs to a superuser, who has to publish it", "set \"slot\" or \"publication\""));
        }
        if table.kind == 'p' && self.publishes_partitions_singly {
            return Err(("is partitioned", "use a publication with publish_via_partition_root = true"));
        }

        let key = table.identity_key();
        let mut in_identity = table.columns.iter().filter(|column| key.is_none_or(|key| key.contains(&column.name)));
        if in_identity.any(|column| column.is_generated) && found.parts.iter().any(|part| part.forbids_full) {
            return Err((
                "has a generated column in its replica identity, so publishing it could make its updates fail",
                "add it to a publication with publish_generated_columns = stored",
            ));
        }

        // Without ONLY, this would also publish tables that inherit from it, which may have no key.
        let before = format!("ALTER PUBLICATION {} ADD TABLE ONLY ", identifier(self.publication));
        Ok(Action { before, after: String::new() })
    }

    /// Returns the replica identity that the table and its partitions need, and a comment that explains a change.
    fn identity(&self, found: &Match, table: &Table) -> Result<(char, &'static str), identity::Fault> {
        let options = self.options;
        let any = |holds: fn(&Part) -> bool| found.parts.iter().any(holds);
        if any(|part| !part.is_logged) {
            return Err((
                "or one of its partitions is UNLOGGED, so its changes are not in the WAL",
                "make it a logged table during a maintenance window, since that rewrites it under an exclusive lock",
            ));
        }

        let primary_key = table.primary_key();
        let key = table.identity_key().or(primary_key).unwrap_or_default();
        if key.iter().any(|column| options.excludes(&table.name, column)) {
            return Err(EXCLUDED_KEY);
        }

        let needs_large_values = options.typed && !options.table_states && any(|part| part.has_large_values);
        let covers_primary_key = primary_key.unwrap_or_default().iter().all(|column| key.contains(column));
        let is_usable = found.parts.iter().all(|part| part.has_identity && part.identity == table.replica_identity);
        let has_wider_identity = any(|part| part.has_identity && part.identity != 'd');
        let (wanted, comment) = if options.full_rows || needs_large_values {
            ('f', ABOUT_FULL_ROWS)
        } else if is_usable && covers_primary_key {
            (table.replica_identity, "")
        } else if primary_key.is_none() {
            ('f', ABOUT_FULL_WITHOUT_KEY)
        } else if has_wider_identity && found.is_identity_in_use {
            ('f', ABOUT_FULL_IN_USE)
        } else {
            ('d', ABOUT_DEFAULT)
        };

        if let Some(fault) =
            identity::fault(options, &Table { replica_identity: wanted, ..table.clone() }, self.version)
        {
            return Err(fault);
        }
        if wanted == 'f' && any(|part| part.identity != 'f') && any(|part| part.forbids_full) {
            return Err(identity::FULL_IS_HARMFUL);
        }
        Ok((wanted, comment))
    }
}

async fn survey_before_start(connection: &mut Connection, options: &Options) -> Result<Survey> {
    let publication = options.publication.as_deref().or(options.slot.as_deref()).unwrap_or_default();
    survey(connection, options, publication).await
}

/// Returns all missing statements, with a comment for each table that none can fix. Empty if nothing is needed.
pub async fn setup_script(connection: &mut Connection, options: &Options) -> Result<String> {
    let Survey { candidates, setup: mut script, .. } = survey_before_start(connection, options).await?;
    let mut lines = Vec::new();
    for Candidate { table, obstacle, .. } in candidates {
        match obstacle {
            Some(Obstacle::Sql(needed)) => script.append(needed),
            Some(Obstacle::Fault((fault, remedy))) => {
                lines.push(format!("-- The table {} {fault}: {remedy}.", table.name.to_string().escape_debug()));
            }
            Some(Obstacle::NoColumns) | None => {}
        }
    }

    if !script.is_empty() {
        lines.extend(script.lines());
    }
    Ok(lines.join("\n"))
}

/// The check before a job starts. Returns the names of the matching tables, or an error with all that is missing.
pub async fn check(connection: &mut Connection, options: &Options) -> Result<Vec<String>> {
    let Survey { candidates, setup: mut script, has_slot } = survey_before_start(connection, options).await?;

    // Only the state can tell a mistyped pattern from one whose table or column was dropped.
    let may_have_state = options.table_states && (has_slot || !options.resync.is_empty());
    if !may_have_state {
        discovery::check_patterns(connection, &options.include).await?;
    }

    // One table must not keep a source from resuming. It is paused instead.
    let is_resuming = options.has_independent_tables() && may_have_state;
    if options.has_independent_tables() && !is_resuming {
        check_exclusions(options, &candidates, Exclusions::default())?;
    }

    let mut names = Vec::new();
    let mut faults = Vec::new();
    for Candidate { table, obstacle, .. } in candidates {
        match obstacle {
            None => names.push(table.name.quoted()),
            Some(_) if is_resuming => {}
            Some(Obstacle::NoColumns) => {}
            Some(Obstacle::Sql(needed)) => script.append(needed),
            Some(Obstacle::Fault(fault)) => faults.push((table.name.to_string().escape_debug().to_string(), fault)),
        }
    }
    if script.is_empty() && faults.is_empty() {
        return Ok(names);
    }

    let mut message = "some tables are not set up for change data capture".to_owned();
    let mut remedy = "change those tables, or exclude them (mirror: --exclude)";
    if !script.is_empty() {
        message += &format!("; run these statements first:\n  {}", script.short_lines().join("\n  "));
        remedy = "run the statements with psql as a database administrator, or exclude those tables (mirror: --exclude). \
                  If a statement times out waiting for a lock, try again later";
    }
    for (number, (name, (fault, remedy))) in faults.iter().enumerate() {
        if number < FAULTS_SHOWN_MAX {
            message += &format!("\nThe table {name} {fault}: {remedy}.");
        } else {
            message += &format!("\nThe table {name} cannot be read either.");
        }
    }
    Err(Error::unusable(message + "\n", remedy))
}

/// Checks that each pattern of `include` and `exclude-columns` matches something now, or did before the restore.
pub async fn check_restored_patterns(connection: &mut Connection, options: &Options, restored: &Offset) -> Result<()> {
    let mut unproved = options.include.clone();
    unproved.retain(|pattern| !restored.known_names().any(|name| patterns::matches_table(pattern, name)));
    discovery::check_patterns(connection, &unproved).await?;

    if options.exclude_columns.is_empty() {
        return Ok(());
    }
    let candidates = survey_before_start(connection, options).await?.candidates;
    let known = &restored.states.exclusions;
    for pattern in options.exclude_columns.iter().filter(|pattern| !known.has_matched(pattern)) {
        check_excludes_no_key(pattern, &candidates)?;
    }
    check_exclusions(options, &candidates, known.clone())
}

/// Refuses a new exclusion that would pause a table.
fn check_excludes_no_key(pattern: &str, candidates: &[Candidate]) -> Result<()> {
    for Candidate { table, .. } in candidates {
        let key = table.identity_key().or(table.primary_key()).unwrap_or_default();
        if key.iter().any(|column| patterns::matches_column(pattern, &table.name, column)) {
            let (fault, remedy) = EXCLUDED_KEY;
            return Err(Error::unusable(
                format!("the table {} {fault}", table.name.to_string().escape_debug()),
                remedy,
            ));
        }
    }
    Ok(())
}

fn check_exclusions(options: &Options, candidates: &[Candidate], mut exclusions: Exclusions) -> Result<()> {
    exclusions.update(options, candidates.iter().map(|it| (&it.table, &it.found.parts[..])));
    exclusions.check_patterns(options)
}
