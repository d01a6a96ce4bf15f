//! Applies parts in one transaction, which is repeated after a conflict or a wrong guess.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use millrace_connector_api::TaskLog;

use super::applying::{Combining, Prepared, Rules};
use super::options::Rejected;
use super::part::Part;
use super::routing::Router;
use super::staging::Staging;
use super::target::{Target, check_types};
use crate::catalog::TableName;
use crate::client::{Connection, Session};
use crate::error::{Error, Result};
use crate::types::Kinds;

/// How often a transaction is tried if it loses against others.
const TRIES_MAX: u32 = 10;

/// If a process freezes between two requests of a transaction, the server ends it and so frees its locks.
const BEGIN: &str = "BEGIN; SET CONSTRAINTS ALL DEFERRED; SET LOCAL idle_in_transaction_session_timeout = '60s'";

#[derive(Clone, Copy)]
pub enum Work<'a> {
    /// A part, and the tables for which its values were converted.
    Part(&'a Part<'a>, &'a HashMap<TableName, Target>),
    /// The staged parts before this number.
    Staged(&'a Staging, u64),
}

pub struct Transaction {
    pub rejected: Rejected,
    /// Whether changes that are not staged may have been applied before.
    pub may_repeat: bool,
    /// See [`Rules::mirrored`].
    pub mirrored: Option<HashSet<TableName>>,
    pub combining: Combining,
    /// See [`Rules::key`].
    pub key: Vec<String>,
    /// Whether a statement for several rows has failed.
    pub has_guessed_wrong: bool,
    pub router: Option<Router>,
    pub log: Arc<dyn TaskLog>,
}

impl Transaction {
    pub async fn run(mut self, session: &mut Session, kinds: &mut Kinds, work: Work<'_>) -> Result<Self> {
        let mut tries = 1;
        loop {
            let Err(error) = Box::pin(self.try_once(session, kinds, work)).await else { return Ok(self) };
            session.close();

            if self.router.as_mut().is_some_and(Router::roll_back) {
                continue;
            }
            if matches!(error, Error::InCombinedRows(_)) {
                self.has_guessed_wrong = true;
                self.combining =
                    if self.combining == Combining::NewRows { Combining::AnyRows } else { Combining::Never };
                continue;
            }
            if tries == TRIES_MAX || !matches!(&error, Error::Server(error) if error.is_conflict()) {
                return Err(error);
            }
            tries += 1;
        }
    }

    async fn try_once(&mut self, session: &mut Session, kinds: &mut Kinds, work: Work<'_>) -> Result<()> {
        let is_staged = matches!(work, Work::Staged(..));
        let rules = Rules {
            rejected: self.rejected,
            may_repeat: self.may_repeat && !is_staged,
            is_staged,
            pauses_tables: self.router.is_some(),
            mirrored: self.mirrored.as_ref(),
            combining: self.combining,
            key: &self.key,
            log: &*self.log,
        };

        let connection = session.connection().await?;
        connection.execute(BEGIN).await?;
        if let Some(router) = &mut self.router {
            router.begin(connection, self.rejected).await?;
        }

        match work {
            Work::Part(part, targets) => {
                let mut prepared = Prepared::new(connection, kinds, part).await?;
                check_types(targets, &prepared.tables)?;
                prepared.apply(&part.changes, rules).await?;
            }
            Work::Staged(staging, end) => staging.commit(connection, end, kinds, rules, self.router.as_mut()).await?,
        }

        connection.close_statements().await?;
        match &mut self.router {
            Some(router) => router.commit(connection).await,
            None => connection.execute("COMMIT").await.map(drop),
        }
    }
}

/// Checks that a part's statements, and optionally its values, fit its tables. Changes no row.
pub async fn check_part(
    connection: &mut Connection,
    kinds: &mut Kinds,
    part: &Part<'_>,
    targets: &HashMap<TableName, Target>,
    checks_values: bool,
    is_mirror: bool,
) -> Result<()> {
    connection.execute(BEGIN).await?;
    let checks = async {
        let prepared = Prepared::new(connection, kinds, part).await?;
        check_types(targets, &prepared.tables)?;
        if checks_values { prepared.check(is_mirror).await } else { Ok(()) }
    };
    let checked = checks.await;
    if matches!(checked, Err(Error::Connection(_))) {
        return checked;
    }

    // A failed check has to release its locks too.
    let closed = connection.close_statements().await;
    let ended = connection.execute("COMMIT").await.map(drop);
    checked.and(closed).and(ended)
}
