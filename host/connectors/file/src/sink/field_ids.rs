//! Notices that a name has gone to another column of a table. A journal has its rows by name, and a table knows its
//! columns by their ids.

use std::collections::BTreeMap;

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Kind, RowType};
use serde::{Deserialize, Serialize};

/// The id of each field, by the names that lead to it. Empty for files without a table.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct FieldIds(BTreeMap<Vec<String>, i32>);

impl FieldIds {
    pub fn of(schema: Option<&RowType>) -> Self {
        let mut ids = Self::default();
        if let Some(row) = schema {
            ids.add_fields(row, &[]);
        }
        ids
    }

    fn add_fields(&mut self, row: &RowType, outer: &[String]) {
        for field in row.fields() {
            let path = [outer, std::slice::from_ref(&field.name)].concat();
            let mut kind = &field.of.kind;
            while let Kind::Array(inner) | Kind::Map(_, inner) = kind {
                kind = &inner.kind;
            }
            if let Kind::Row(inner) = kind {
                self.add_fields(inner, &path);
            }
            self.0.extend(field.of.id.map(|id| (path, id)));
        }
    }

    /// Checks that rows which were journaled with the `earlier` ids would reach the same columns.
    pub fn check_replay(&self, earlier: &Self) -> Result<(), ConnectorError> {
        match earlier.0.iter().find(|(path, id)| self.0.get(*path).is_some_and(|now| now != *id)) {
            None => Ok(()),
            Some((path, _)) => Err(ConnectorError::Service {
                message: format!(
                    "the restored checkpoint has rows for the column {:?}, and another column now has that name",
                    path.join(".")
                ),
                remedy: "restore the previous column names, then stop the job with a savepoint before renaming the \
                         columns",
            }),
        }
    }
}
