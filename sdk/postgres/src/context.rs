//! What a statement can know besides rows: its session, and the names and ids of the tenant's tables.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use millrace_formats::typed::RowType;
use millrace_postgres_calls::{Request, StoredTable};

use crate::error::{Result, fail};
use crate::syntax::{name_parts, quoted, type_name};
use crate::values::times::Zone;
use crate::values::types::Type;

pub const SCHEMAS: [(i64, &str); 3] = [(11, "pg_catalog"), (2200, "public"), (13_000, "information_schema")];
/// The relations that clients name by their ids.
const SYSTEM_RELATIONS: [(i64, &str); 5] =
    [(1247, "pg_type"), (1255, "pg_proc"), (1259, "pg_class"), (2606, "pg_constraint"), (2615, "pg_namespace")];
/// PostgreSQL's own objects have lower ids.
const FIRST_ID: i64 = 16_384;
/// Maximum number of values that a cache keeps.
const CACHED_MAX: usize = 64;

pub struct Cache<T>(RefCell<BTreeMap<String, T>>);

impl<T: Clone> Cache<T> {
    pub fn get(&self, key: &str, make: impl FnOnce(&str) -> Result<T>) -> Result<T> {
        let mut known = self.0.borrow_mut();
        if let Some(found) = known.get(key) {
            return Ok(found.clone());
        }
        if known.len() == CACHED_MAX {
            known.pop_first();
        }
        make(key).inspect(|made| drop(known.insert(key.to_owned(), made.clone())))
    }
}

pub struct Context<'a> {
    pub request: &'a Request,
    pub tables: &'a [StoredTable],
    pub zone: Zone,
    pub zones: Cache<Zone>,
    pub patterns: Cache<std::rc::Rc<regex_lite::Regex>>,
    ids: OnceCell<BTreeMap<i64, StoredTable>>,
}

pub fn row_type(table: &StoredTable) -> Result<RowType> {
    table
        .schema
        .parse()
        .or_else(|reason| fail("XX000", format!("the columns of \"{}\" cannot be read: {reason}", table.name)))
}

/// The index and the constraint of a table's key have this name, and the id after the table's.
pub fn key_name(table: &StoredTable) -> String {
    format!("{:.58}_pkey", table.name)
}

impl<'a> Context<'a> {
    pub fn new(request: &'a Request, tables: &'a [StoredTable], zone: &str) -> Result<Self> {
        let zone = Zone::named(zone)?;
        Ok(Self {
            request,
            tables,
            zone,
            zones: Cache(RefCell::default()),
            patterns: Cache(RefCell::default()),
            ids: OnceCell::new(),
        })
    }

    /// Returns the tables by their ids. An id follows from the name, since clients carry it from one statement to the next.
    pub fn ids(&self) -> &BTreeMap<i64, StoredTable> {
        self.ids.get_or_init(|| {
            let mut ids = BTreeMap::new();
            for table in self.tables {
                let hash = table.name.bytes().fold(0, |hash, byte| (hash * 1_000_003 + i64::from(byte)) % 999_999_937);
                let free = (hash..).map(|hash| FIRST_ID + 2 * hash).find(|id| !ids.contains_key(id));
                ids.extend(free.map(|id| (id, table.clone())));
            }
            ids
        })
    }

    /// Returns the id, the schema and the name of each object of a type `reg…`.
    fn objects(&self, of: Type) -> Vec<(i64, &str, String)> {
        if of == Type::Regnamespace {
            return SCHEMAS.map(|(id, name)| (id, "", name.to_owned())).into();
        }
        let mut objects = Vec::from(SYSTEM_RELATIONS.map(|(id, name)| (id, "pg_catalog", name.to_owned())));
        for (id, table) in self.ids() {
            objects.push((*id, "public", table.name.clone()));
            objects.extend(table.key.first().map(|_| (id + 1, "public", key_name(table))));
        }
        objects
    }

    pub fn has_relation(&self, id: i64) -> bool {
        let is_index = self.ids().get(&(id - 1)).is_some_and(|table| !table.key.is_empty());
        is_index || self.ids().contains_key(&id) || SYSTEM_RELATIONS.iter().any(|(known, _)| *known == id)
    }

    pub fn id_of(&self, text: &str, of: Type) -> Result<i64> {
        if of == Type::Regtype {
            return Ok(Type::named(&type_name(text)?)?.0.id().into());
        }
        let parts = name_parts(text)?;
        let found =
            self.objects(of).into_iter().find(|(_, schema, name)| parts == [name.as_str()] || parts == [*schema, name]);
        found.map_or_else(|| fail("42P01", format!("\"{text:.80}\" does not exist")), |(id, ..)| Ok(id))
    }

    pub fn name_of(&self, id: i64, of: Type) -> String {
        let name = match of {
            _ if id == 0 => Some("-".to_owned()),
            Type::Regtype => Type::with_id(id as u32).map(|of| of.to_string()),
            _ => self.objects(of).iter().find(|(known, ..)| *known == id).map(|(.., name)| quoted(name)),
        };
        name.unwrap_or_else(|| id.to_string())
    }
}
