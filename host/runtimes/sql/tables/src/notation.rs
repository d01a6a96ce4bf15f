//! Gives each column and nested field of a CSV or JSON table its [notation](millrace_formats::notation).

use std::cell::RefCell;
use std::collections::BTreeMap;

use millrace_formats::notation::{self as shared, COLUMN_OPTIONS, InvalidOption, OptionNames, OptionValues, Zone};
use sql_scalar::{Field, Settings, Type};

use crate::options::{Options, did_you_mean};
use crate::table::{Table, TableError};
use crate::times;

/// The options that can give another meaning to the standard spellings, which sinks write.
const OVERRIDES: [&str; 6] =
    ["date-format", "time-format", "timestamp-format", "decimal-separator", "thousands-separator", "null-values"];

thread_local! {
    /// A [`Dialect`](crate::dialect::Dialect) is copied for each value, so it only refers to its notation. There is one for
    /// each distinct declaration in the script.
    static NOTATIONS: RefCell<Vec<(Declaration, &'static Notation)>> = const { RefCell::new(Vec::new()) };
}

/// The notation of a table, a column or a nested field.
pub struct Notation {
    pub values: shared::Notation,
    /// The notations of the fields within it, by their names in a record.
    fields: Vec<(String, Notation)>,
}

impl Notation {
    pub fn from_options(options: &Options<'_>, prefix: &str) -> Result<&'static Self, TableError> {
        let declaration = Declaration::read(options, prefix)?;

        NOTATIONS.with_borrow_mut(|all| {
            if let Some((_, same)) = all.iter().find(|(known, _)| *known == declaration) {
                return Ok(*same);
            }

            let notation = declaration.build("", &declaration.columns, OptionValues::new()).map_err(
                |InvalidOption { key, reason }| {
                    TableError::at(&key, format!("the option '{key}' is invalid: {reason}"))
                },
            )?;
            let kept: &'static Self = Box::leak(Box::new(notation));
            all.push((declaration, kept));
            Ok(kept)
        })
    }

    /// Returns the notation of a field. A record may lack some columns, so `index` only says where to begin the search.
    #[inline]
    pub fn of_field(&self, index: usize, name: &str) -> &Self {
        let mut candidates = self.fields.iter().skip(index).chain(&self.fields);
        candidates.find(|(known, _)| known == name).map_or(self, |(_, notation)| notation)
    }

    /// Returns whether a format or a separator applies to a type, and takes precedence over its standard spelling.
    #[inline]
    pub fn is_custom(&self, ty: &Type) -> bool {
        (self.values.numbers.is_custom && ty.is_numeric()) || (self.values.times.is_custom() && times::is_temporal(ty))
    }

    /// Returns whether a mark for missing values could be mistaken for a value, as `-999` can.
    pub fn has_null_like_value(&self) -> bool {
        self.values.null_marks().any(|mark| matches!(mark, "true" | "false") || mark.contains(char::is_numeric))
    }

    /// Returns whether the standard spellings have their usual meaning, at any depth.
    pub fn is_standard(&self) -> bool {
        let is_custom = self.values.numbers.is_custom || self.values.times.is_custom() || self.has_null_like_value();
        !is_custom && self.fields.iter().all(|(_, field)| field.is_standard())
    }
}

/// Everything that the notations of a table depend on.
#[derive(PartialEq)]
struct Declaration {
    /// What the names of the format's options begin with, such as `value.csv.`.
    prefix: String,
    columns: Vec<Field>,
    /// What the names of the columns have in addition to those in a Kafka key.
    column_prefix: String,
    has_several_times: bool,
    for_all: OptionValues,
    by_path: BTreeMap<String, OptionValues>,
}

impl Declaration {
    fn read(options: &Options<'_>, prefix: &str) -> Result<Self, TableError> {
        let columns = options.table.columns.iter().filter(|column| column.metadata.is_none());
        let columns: Vec<_> =
            columns.map(|column| Field { name: column.name.clone(), ty: column.ty.clone() }).collect();
        let mut paths = Vec::new();
        add_paths("", &columns, &mut paths);
        let has_several_times = paths.iter().filter(|(_, ty)| times::is_temporal(ty)).count() > 1;
        let paths: Vec<&str> = paths.iter().map(|(path, _)| path.as_str()).collect();

        let mut for_all = OptionValues::new();
        for name in COLUMN_OPTIONS.into_iter().chain(["null-literal"]) {
            if let Some(value) = options.text(&format!("{prefix}{name}")) {
                for_all.insert(name.to_owned(), value.to_owned());
            }
        }

        let by_path = shared::group_by_column(options.below(&format!("{prefix}fields.")));
        for (path, own) in &by_path {
            // A table has no columns until they are inferred.
            if !paths.is_empty() && !paths.contains(&path.as_str()) {
                let key = format!("{prefix}fields.{path}.{}", own.keys().next().map_or("", String::as_str));
                let hint = did_you_mean(path, &paths);
                return Err(TableError::at(&key, format!("the option '{key}' names no column of the table{hint}")));
            }
        }

        let column_prefix = if prefix.starts_with("key.") { options.text("key.fields-prefix") } else { None };
        let column_prefix = column_prefix.unwrap_or_default().to_owned();
        Ok(Self { prefix: prefix.to_owned(), columns, column_prefix, has_several_times, for_all, by_path })
    }

    /// Builds the notation at a path. `own` has the options of the enclosing fields.
    fn build(&self, path: &str, fields: &[Field], mut own: OptionValues) -> Result<Notation, InvalidOption> {
        own.extend(self.by_path.get(path).cloned().unwrap_or_default());
        let names = OptionNames {
            sql_prefix: self.prefix.clone(),
            column: path.to_owned(),
            has_several_times: self.has_several_times,
        };
        let mut notation =
            Notation { values: shared::Notation::new(&self.for_all, &own, names, find_zone)?, fields: Vec::new() };

        let name_prefix = if path.is_empty() { self.column_prefix.as_str() } else { "" };
        for field in fields {
            if let Some(name) = field.name.strip_prefix(name_prefix) {
                let inner = self.build(&path_of(path, field), fields_within(&field.ty), own.clone())?;
                notation.fields.push((name.to_owned(), inner));
            }
        }
        Ok(notation)
    }
}

fn find_zone(name: &str) -> Result<Zone, String> {
    let zone = Settings::with_zone(name)?;
    Ok(Box::new(move |local_ms| zone.to_epoch(local_ms)))
}

/// Lists fields at all depths, each with the type of its values.
fn add_paths(parent: &str, fields: &[Field], paths: &mut Vec<(String, Type)>) {
    for field in fields {
        let path = path_of(parent, field);
        add_paths(&path, fields_within(&field.ty), paths);
        paths.push((path, item_type(&field.ty).clone()));
    }
}

fn path_of(parent: &str, field: &Field) -> String {
    if parent.is_empty() { field.name.clone() } else { format!("{parent}.{}", field.name) }
}

/// Looks through arrays and maps, which add no step to a path.
fn item_type(ty: &Type) -> &Type {
    match ty {
        Type::Array(item) | Type::Map(_, item) => item_type(item),
        _ => ty,
    }
}

fn fields_within(ty: &Type) -> &[Field] {
    match item_type(ty) {
        Type::Row(fields) => fields,
        _ => &[],
    }
}

/// Refuses to write a table that could misread its own output.
pub fn check_writable(table: &Table) -> Result<(), TableError> {
    for (key, _) in &table.options {
        let Some((format, name)) = key.rsplit_once('.') else { continue };
        if OVERRIDES.contains(&name) && (format.contains("csv") || format.contains("json")) {
            let message = format!("'{key}' applies only to reading; remove it from a table that is written");
            return Err(TableError::at(key, message));
        }
    }
    Ok(())
}
