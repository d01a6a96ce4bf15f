//! Keeps the source's own publication to the tables that it reads, without waiting for locks.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::client::{Connection, identifier};
use crate::error::{Error, Result};
use crate::source::identity::Fault;
use crate::source::locks::{self, Lock};
use crate::source::offset::START_ANEW;
use crate::source::publication::{self, Writers};
use crate::source::requirements::{Candidate, Obstacle};

/// The user cannot name, and so cannot remove, a table in a schema without `USAGE`.
const MEMBERS: &str = "\
    SELECT prrelid, 'ONLY ' || prrelid::regclass FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid \
    JOIN pg_class c ON c.oid = prrelid WHERE pubname = $1 AND has_schema_privilege(relnamespace, 'USAGE')";

const IS_OWNER: &str = "SELECT FROM pg_publication WHERE pubname = $1 AND pg_has_role(pubowner, 'USAGE')";

const OTHER_OWNER: Fault = (
    "cannot be added to the source's publication, which belongs to another role",
    "return the publication to the source's user with ALTER PUBLICATION … OWNER TO",
);

/// The statement holds the locks of earlier tables while it waits for the next one.
const LOCK_TIMEOUT: Duration = Duration::from_millis(10);

pub async fn exists(connection: &mut Connection, publication: &str) -> Result<bool> {
    Ok(!connection.query("SELECT FROM pg_publication WHERE pubname = $1", &[publication]).await?.is_empty())
}

pub async fn check_exists(connection: &mut Connection, publication: &str) -> Result<()> {
    if !exists(connection, publication).await? {
        return Err(Error::unusable(format!("the publication \"{publication}\" was dropped"), START_ANEW));
    }
    Ok(())
}

/// The tables to add and to remove, each in SQL, by their ids.
#[derive(Default)]
pub struct Difference {
    added: BTreeMap<u32, String>,
    removed: BTreeMap<u32, String>,
    /// Whether a table may be added only while nobody writes to it. See [`publication::needs_idle_tables`].
    pub needs_idle_tables: bool,
}

impl Difference {
    /// Gives an obstacle to the candidates that the user may not add.
    pub async fn find(connection: &mut Connection, publication: &str, candidates: &mut [Candidate]) -> Result<Self> {
        let is_owner = !connection.query(IS_OWNER, &[publication]).await?.is_empty();
        let mut difference = Self { needs_idle_tables: publication::needs_idle_tables(connection), ..Self::default() };
        if is_owner {
            for row in connection.query(MEMBERS, &[publication]).await? {
                difference.removed.insert(row.get(0)?, row.get(1)?);
            }
        }

        for candidate in candidates {
            if !candidate.rejects_updates_if_published() {
                difference.removed.remove(&candidate.table.oid);
            }
            if candidate.obstacle.is_some() || candidate.found.is_published {
                continue;
            }

            if is_owner {
                difference.added.insert(candidate.table.oid, candidate.table.alone());
            } else {
                candidate.obstacle = Some(Obstacle::Fault(OTHER_OWNER));
            }
        }
        Ok(difference)
    }

    pub fn keep_all_tables(&mut self) {
        self.removed.clear();
    }

    pub fn is_empty(&self) -> bool {
        self.added.is_empty() && self.removed.is_empty()
    }

    /// Returns the tables that can be added or removed without waiting.
    pub async fn unlocked_tables(&self, connection: &mut Connection) -> Result<Vec<u32>> {
        if self.is_empty() {
            return Ok(Vec::new());
        }

        let mut tables: Vec<u32> = self.added.keys().chain(self.removed.keys()).copied().collect();
        for Lock { table, blocks_publishing, .. } in locks::find(connection, &tables).await? {
            let must_be_idle = self.needs_idle_tables && self.added.contains_key(&table);
            if blocks_publishing || must_be_idle {
                tables.retain(|other| *other != table);
            }
        }
        Ok(tables)
    }

    /// Alters the publication, except for tables that are locked.
    pub async fn apply(&self, connection: &mut Connection, publication: &str) -> Result<()> {
        let unlocked = self.unlocked_tables(connection).await?;
        let list = |tables: &BTreeMap<u32, String>| {
            let names: Vec<&str> = unlocked.iter().filter_map(|oid| tables.get(oid)).map(String::as_str).collect();
            names.join(", ")
        };

        let removed = list(&self.removed);
        if !removed.is_empty() {
            let removal = format!("ALTER PUBLICATION {} DROP TABLE {removed}", identifier(publication));
            run_unless_locked(connection, &removal).await?;
        }

        let added = list(&self.added);
        if !added.is_empty() {
            let writers =
                if self.needs_idle_tables { Writers::LockedOut { wait: LOCK_TIMEOUT } } else { Writers::Allowed };
            run_unless_locked(connection, &publication::addition(publication, &added, writers)).await?;
        }
        Ok(())
    }
}

async fn run_unless_locked(connection: &mut Connection, statements: &str) -> Result<()> {
    // Statements that are sent together form a transaction.
    match connection.execute(&format!("SET LOCAL lock_timeout = {}; {statements}", LOCK_TIMEOUT.as_millis())).await {
        Err(error) if locks::TABLE_UNAVAILABLE.iter().any(|code| error.has_code(code)) => Ok(()),
        outcome => outcome.map(drop),
    }
}
