//! Tables in memory, and a decoder for the engine's replies.

use std::cell::RefCell;
use std::collections::BTreeMap;

use millrace_postgres::{Engine, PrimaryKey, Storage};
use millrace_postgres_calls::settings::{Settings, TIME_ZONE};
use millrace_postgres_calls::{Answer, Arguments, Error, Request, StoredTable, read_reply};

pub type Row = Vec<Option<Vec<u8>>>;
pub type Keys = Vec<PrimaryKey>;

struct Table {
    name: &'static str,
    schema: &'static str,
    key: &'static [&'static str],
    rows: &'static str,
}

/// The same tables as in `record.py`.
const TABLES: [Table; 3] = [
    Table {
        name: "orders",
        schema: "id INT, customer INT, item STRING, quantity SMALLINT, price DECIMAL(6, 2), placed TIMESTAMP_LTZ(3), \
                 tags ARRAY<STRING>",
        key: &["id"],
        rows: include_str!("tables/orders.jsonl"),
    },
    Table {
        name: "customers",
        schema: "region STRING, customer INT, name STRING",
        key: &["region", "customer"],
        rows: include_str!("tables/customers.jsonl"),
    },
    Table {
        name: "samples",
        schema: "flag BOOLEAN, big BIGINT, single FLOAT, wide DOUBLE, day DATE, clock TIME(3), stamp TIMESTAMP(6)",
        key: &[],
        rows: include_str!("tables/samples.jsonl"),
    },
];

impl Table {
    fn key_of(&self, row: &str) -> PrimaryKey {
        let row: serde_json::Value = serde_json::from_str(row).unwrap();
        self.key.iter().map(|column| row[column].to_string().trim_matches('"').to_owned()).collect()
    }
}

/// Serves the tables, and records what the engine asks for.
#[derive(Default)]
pub struct Database {
    pub opened: RefCell<Vec<Vec<usize>>>,
    pub scans: RefCell<Vec<Option<Keys>>>,
    engine: RefCell<Option<Engine>>,
    cursors: RefCell<BTreeMap<u32, Vec<&'static str>>>,
}

impl Storage for Database {
    fn open_tables(&self, tables: &[usize]) {
        self.opened.borrow_mut().push(tables.to_vec());
    }

    fn table_bytes(&self, _: usize) -> u64 {
        0
    }

    fn start_scan(&self, cursor: u32, table: usize, keys: Option<&[PrimaryKey]>) {
        let table = &TABLES[table];
        let rows = table.rows.lines().filter(|row| keys.is_none_or(|keys| keys.contains(&table.key_of(row))));
        self.cursors.borrow_mut().insert(cursor, rows.collect());
        self.scans.borrow_mut().push(keys.map(Vec::from));
    }

    fn rows(&self, cursor: u32, visit: &mut dyn FnMut(&[u8]) -> bool) {
        let rows = self.cursors.borrow_mut().remove(&cursor).unwrap();
        for row in rows {
            if !visit(row.as_bytes()) {
                break;
            }
        }
    }
}

impl Database {
    pub fn ask(&self, request: &Request) -> Result<(Answer, Vec<Row>), Error> {
        let tables = TABLES.map(|table| StoredTable {
            name: table.name.to_owned(),
            schema: table.schema.to_owned(),
            key: table.key.iter().map(ToString::to_string).collect(),
        });

        let reply = self.engine.borrow_mut().get_or_insert_with(|| Engine::new(tables.into())).answer(request, self);
        let (answer, rows_offset) = read_reply(&reply)?;
        Ok((answer, decode_rows(&reply[rows_offset..])))
    }
}

/// Returns a request that runs a statement without parameters.
pub fn request(text: &str) -> Request {
    Request {
        text: text.to_owned(),
        arguments: Some(Arguments::default()),
        settings: Settings([(TIME_ZONE.to_owned(), "Europe/Berlin".to_owned())].into()),
        process_id: 1,
        ..Request::default()
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> [u8; N] {
    rest.split_off(..N).unwrap().try_into().unwrap()
}

fn decode_rows(mut rest: &[u8]) -> Vec<Row> {
    let mut rows = Vec::new();
    while !rest.is_empty() {
        assert_eq!(take(&mut rest), [b'D']);
        let length = u32::from_be_bytes(take(&mut rest)) as usize;
        let mut body = rest.split_off(..length - 4).unwrap();

        let mut row = Row::new();
        for _ in 0..u16::from_be_bytes(take(&mut body)) {
            row.push(match i32::from_be_bytes(take(&mut body)) {
                -1 => None,
                length => Some(body.split_off(..length as usize).unwrap().to_vec()),
            });
        }
        assert!(body.is_empty());
        rows.push(row);
    }
    rows
}
