//! Finds out whether a schema can hold typed rows, before the first one is written.

use super::columns::scalar_kind;
use super::types::{Place, Record, Type, Types};
use crate::json::within;
use crate::typed::{Kind, RowType, check_pair};

/// How well a schema that has a field for every column suits the rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Fit {
    /// The number of restrictions that only some rows meet, such as an `int` for a `BIGINT`.
    pub restrictions: usize,
    /// A required field that has no column.
    pub unfilled_field: Option<String>,
}

/// Fails if a column has no field, or one that none of its values can be converted to.
pub fn of(types: &Types, root: Place, declared: &RowType) -> Result<Fit, String> {
    let mut fit = Fit::default();
    let Type::Record(record) = types.get(without_null(types, root)) else { return Ok(fit) };
    fit.check_record(types, record, declared)?;

    // SQL does not keep NOT NULL for nested types, so only the columns themselves count.
    for column in declared.fields().iter().filter(|column| column.of.is_nullable) {
        if record.by_name.get(&column.name).is_some_and(|at| !allows_null(types, record.fields[*at].of)) {
            fit.restrictions += 1;
        }
    }
    Ok(fit)
}

impl Fit {
    fn check_record(&mut self, types: &Types, record: &Record, declared: &RowType) -> Result<(), String> {
        let mut filled = vec![false; record.fields.len()];
        for column in declared.fields() {
            let Some(&at) = record.by_name.get(&column.name) else {
                return Err(format!("it has no field \"{}\"", column.name));
            };
            filled[at] = true;
            self.check_type(types, record.fields[at].of, &column.of.kind)
                .map_err(|reason| within(&column.name, &reason))?;
        }

        for (field, is_filled) in record.fields.iter().zip(filled) {
            if !is_filled && field.default.is_none() && !allows_null(types, field.of) {
                self.unfilled_field = Some(field.name.clone());
            }
        }
        Ok(())
    }

    /// The recursion follows the declared type, so it ends even if the schema contains itself.
    fn check_type(&mut self, types: &Types, place: Place, declared: &Kind) -> Result<(), String> {
        let place = without_null(types, place);
        match (types.get(place), declared) {
            (Type::Record(record), Kind::Row(row)) => self.check_record(types, record, row),
            (Type::Array(stored), Kind::Array(item)) | (Type::Map(stored), Kind::Map(_, item)) => {
                self.check_type(types, *stored, &item.kind)
            }
            // These depend on each value.
            (Type::Union(_) | Type::Null, _)
            | (Type::Map(_), Kind::Row(_))
            | (Type::Record(_) | Type::Array(_), Kind::Map(..)) => Ok(()),
            (Type::Int, Kind::BigInt | Kind::Float | Kind::Double)
            | (Type::Long, Kind::Float | Kind::Double)
            | (Type::Float, Kind::Double) => {
                self.restrictions += 1;
                Ok(())
            }
            _ => match scalar_kind(types, place, declared) {
                // The writer takes a TIMESTAMP for an instant in UTC.
                Some(Kind::TimestampLtz(_)) if matches!(declared, Kind::Timestamp(_)) => Ok(()),
                Some(stored) if declared.is_scalar() => check_pair(declared, &stored),
                _ => Err(format!("a value of the type {declared} cannot become one of the type {}", types.name(place))),
            },
        }
    }
}

fn is_null(types: &Types, place: Place) -> bool {
    matches!(types.get(place), Type::Null)
}

fn allows_null(types: &Types, place: Place) -> bool {
    match types.get(place) {
        Type::Union(union) => union.branches.iter().any(|branch| is_null(types, *branch)),
        _ => is_null(types, place),
    }
}

/// Returns `T` for the union `["null", T]`, and any other type unchanged.
fn without_null(types: &Types, place: Place) -> Place {
    match types.get(place) {
        Type::Union(union) if !union.has_choice => {
            union.branches.iter().copied().find(|branch| !is_null(types, *branch)).unwrap_or(place)
        }
        _ => place,
    }
}
