//! Keeps a sink that pauses tables from being restored with another destination.
//!
//! Table states are stored by the names of the target tables. Under other names, the sink would pause every table and
//! discard its changes, and nothing would show later that the original tables have missed them.

use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use crate::catalog::Catalog;
use crate::error::TryError;
use crate::options::Options;

const REMEDY: &str = "restore the sink's previous catalog, warehouse, namespace and table options (mirror: --to). To \
                      copy the tables again, start a new job (mirror: --overwrite)";

/// The options that decide where a change goes.
#[derive(PartialEq, Serialize, Deserialize)]
pub struct Destination {
    url: String,
    warehouse: Option<String>,
    namespace: Option<String>,
    table: Option<String>,
}

impl Destination {
    pub fn of(options: &Options) -> Self {
        Self {
            url: options.catalog.url.clone(),
            warehouse: options.catalog.warehouse.clone(),
            namespace: options.namespace.clone(),
            table: options.table.clone(),
        }
    }

    /// Fails unless the options still lead to this destination, which has tables with these names and UUIDs.
    pub fn check(
        &self,
        options: &Options,
        catalog: &mut Catalog,
        tables: &[(&str, &str)],
    ) -> Result<(), ConnectorError> {
        let current = Self::of(options);
        if current.namespace != self.namespace || current.table != self.table {
            let message = format!(
                "the restored Iceberg sink has written to {}, and cannot continue in {}",
                self.describe_names(),
                current.describe_names()
            );
            return Err(ConnectorError::Service { message, remedy: REMEDY });
        }

        if current == *self {
            return Ok(());
        }
        let Some((first_name, first_uuid)) = tables.first() else { return Ok(()) };

        // The same catalog may have a new address.
        for (name, uuid) in tables {
            let found = catalog.retry(name, |catalog| catalog.load_by_known_names(name, uuid));
            match found {
                Ok(Some(_)) => return Ok(()),
                Ok(None) | Err(TryError::Unfit(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }

        // All tables may have been renamed. A search is too expensive to repeat for each.
        let renamed = catalog.retry(first_name, |catalog| catalog.load_by_uuid(first_name, first_uuid))?;
        renamed.map(drop).ok_or_else(|| no_copies(first_name))
    }

    fn describe_names(&self) -> String {
        match (&self.table, &self.namespace) {
            (Some(table), _) => format!("the table {table:?}"),
            (None, Some(namespace)) => format!("the namespace {namespace:?}"),
            (None, None) => "the namespaces named after the source's schemas".to_owned(),
        }
    }
}

pub fn no_copies(example: &str) -> ConnectorError {
    let message =
        format!("the restored Iceberg sink can continue none of its tables in this catalog, such as {example:?}");
    ConnectorError::Service { message, remedy: REMEDY }
}
