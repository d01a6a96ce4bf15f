//! A small language that follows `PROTOCOL.md`. Its records are numbers, and it logs the calls that it gets.

use std::cell::RefCell;
use std::rc::Rc;

use millrace_core::layer::Layer;
use millrace_core::settings::Settings;
use serde_json::{Value, json};

use crate::list;

pub const CHAIN: u32 = 0;
/// A keyed function that counts the records of each key, and emits the counts at the end of the input.
pub const COUNT: u32 = 1;
/// Like [`COUNT`], with [`PADDING_BYTES`] more in each state.
pub const COUNT_PADDED: u32 = 2;
/// A window function that emits the number of records.
pub const SIZE: u32 = 3;
/// A function without keys that passes records on, and emits 0 at the end of the input.
pub const APPEND_ZERO: u32 = 4;

pub const SAME: u32 = 10;
pub const INCREMENT: u32 = 11;
pub const TWICE: u32 = 12;
pub const IS_EVEN: u32 = 13;
pub const LAST_DIGIT: u32 = 14;
pub const FAIL: u32 = 15;
/// A filter that keeps all records, and changes 2 to 20.
pub const CHANGE_TWO: u32 = 16;

pub const PADDING_BYTES: usize = 100_000;

/// What all instances have done.
#[derive(Default)]
pub struct Log {
    /// The kinds of the steps of each call, separated by spaces.
    pub chains: Vec<String>,
    pub checks: Vec<bool>,
    pub decoded_states: usize,
    pub encoded_states: usize,
    pub entries_max: usize,
}

pub struct Entry {
    count: u64,
    is_used: bool,
}

pub struct Language {
    pub plan: Value,
    pub settings: Settings,
    pub log: Rc<RefCell<Log>>,
    pub entries: RefCell<Vec<Entry>>,
}

/// The steps of a call, and its reply.
struct Chain<'a> {
    steps: &'a [Value],
    reply: Value,
}

impl Chain<'_> {
    fn add(&mut self, column: &str, item: Value) {
        self.reply[column].as_array_mut().unwrap().push(item);
    }

    fn push(&mut self, step: usize, from: usize, record: u64, time: Option<u64>) -> Result<(), String> {
        let Some(link) = self.steps.get(step) else {
            self.add("from", json!(from));
            self.add("records", json!(record));
            self.add("times", json!(time));
            return Ok(());
        };

        let result = match link[1].as_u64().unwrap() as u32 {
            INCREMENT => record + 1,
            IS_EVEN => 1 - record % 2,
            LAST_DIGIT => record % 10,
            FAIL => return Err(format!("@{step} no good")),
            _ => record,
        };
        match link[0].as_str().unwrap() {
            "map" => return self.push(step + 1, from, result, time),
            "timestamps" => {
                self.reply["latest"] = json!(self.reply["latest"].as_u64().max(Some(result)));
                return self.push(step + 1, from, record, Some(result));
            }
            "filter" if link[1] == CHANGE_TWO && record == 2 => return self.push(step + 1, from, 20, time),
            "filter" if result == 0 => return Ok(()),
            "flatMap" => self.push(step + 1, from, record, time)?,
            "key" => self.add("keys", json!(result)),
            _ => {}
        }
        self.push(step + 1, from, record, time)
    }
}

impl Language {
    fn count(&self, input: &Value, padding_bytes: usize, chain: &mut Chain<'_>) -> Result<(), String> {
        let entries = &mut *self.entries.borrow_mut();
        let log = &mut *self.log.borrow_mut();
        for row in list(&input["keys"]) {
            entries.push(Entry { count: row[1][0].as_u64().unwrap_or(0), is_used: false });
            log.decoded_states += 1;
        }

        for (from, event) in list(&input["events"]).iter().enumerate() {
            let entry = &mut entries[event[0].as_u64().unwrap() as usize];
            if event[3] == "end" {
                chain.push(0, from, entry.count, None)?;
            } else {
                *entry = Entry { count: entry.count + 1, is_used: true };
            }
        }

        let first_saved = input["save"].as_u64().map_or(entries.len(), |save| save as usize);
        for (place, entry) in entries.iter_mut().enumerate().skip(first_saved) {
            if std::mem::take(&mut entry.is_used) {
                log.encoded_states += 1;
                chain.add("states", json!([place, [entry.count, " ".repeat(padding_bytes)], false]));
            }
        }
        if let Some(keep) = input["keep"].as_u64() {
            entries.truncate(keep as usize);
        }
        log.entries_max = log.entries_max.max(entries.len());
        Ok(())
    }
}

/// Returns the column `records` of a chain that only inspects its inputs.
fn changed_records(reply: &Value, inputs: &Value) -> Value {
    let mut column = Vec::new();
    for (row, (record, from)) in list(&reply["records"]).iter().zip(list(&reply["from"])).enumerate() {
        if *record != inputs[from.as_u64().unwrap() as usize] {
            column.resize(row, Value::Null);
            column.push(record.clone());
        }
    }
    Value::Array(column)
}

impl Layer for Language {
    fn build(&self, _: &str) -> Result<String, String> {
        Ok(self.plan.to_string())
    }

    fn settings(&self) -> Settings {
        self.settings.clone()
    }

    fn call(&self, function: u32, input: &str) -> Result<String, String> {
        let input: Value = serde_json::from_str(input).unwrap();
        let steps = list(&input["steps"]);
        let kinds: Vec<&str> = steps.iter().map(|step| step[0].as_str().unwrap()).collect();
        self.log.borrow_mut().chains.push(kinds.join(" "));
        self.log.borrow_mut().checks.push(input["checks"] == true);

        let reply = json!({"from": [], "records": [], "times": [], "keys": [], "states": []});
        let mut chain = Chain { steps, reply };
        let mut emit = |inputs: &str, record_of: fn(&Value) -> u64| {
            let mut records = list(&input[inputs]).iter().map(record_of).enumerate();
            records.try_for_each(|(from, record)| chain.push(0, from, record, None))
        };
        match function {
            CHAIN => emit("records", |record| record.as_u64().unwrap()),
            SIZE => emit("windows", |window| list(&window[3]).len() as u64),
            APPEND_ZERO => emit("events", |event| event[1].as_u64().unwrap_or(0)),
            COUNT => self.count(&input, 0, &mut chain),
            COUNT_PADDED => self.count(&input, PADDING_BYTES, &mut chain),
            _ => panic!("function {function} belongs to a chain"),
        }?;

        if function == CHAIN && !kinds.contains(&"map") && !kinds.contains(&"flatMap") {
            chain.reply["records"] = changed_records(&chain.reply, &input["records"]);
        }

        if self.settings.edition.is_none() {
            return Ok(chain.reply.to_string());
        }

        // The tests with an edition cover the other form of a reply.
        let records = chain.reply.as_object_mut().unwrap().remove("records").unwrap();
        let lines: Vec<String> = [&chain.reply].into_iter().chain(list(&records)).map(Value::to_string).collect();
        Ok(lines.join("\n"))
    }
}
