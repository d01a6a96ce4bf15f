//! The checks of connectors pass correct ones, and find each usual mistake.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::custom::{CustomSink, CustomSource, Polled, SinkWriter, SourceReader};
use millrace::prelude::*;
use millrace::testing::{CheckOptions, PipelineOptions, check_sink, check_source, run_pipeline};

#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    None,
    PublishesAtPrepare,
    CommitsAgain,
    PreparesInMemory,
    KeepsItsOwnOffset,
    AcknowledgesAtOnce,
}

#[derive(Default)]
struct Server {
    staged: BTreeMap<String, Vec<u32>>,
    visible: Vec<u32>,
}

struct Client {
    server: Rc<RefCell<Server>>,
    mistake: Mistake,
    buffered: BTreeMap<String, Vec<u32>>,
    next: usize,
}

fn connect(server: &Rc<RefCell<Server>>, mistake: Mistake) -> Client {
    Client { server: Rc::clone(server), mistake, buffered: BTreeMap::new(), next: 0 }
}

impl SinkWriter for Client {
    type Record = u32;

    fn write(&mut self, transaction: &str, records: Vec<u32>) -> Result<()> {
        self.buffered.entry(transaction.to_owned()).or_default().extend(records);
        Ok(())
    }

    fn prepare(&mut self, transaction: &str) -> Result<String> {
        let mut server = self.server.borrow_mut();
        match self.mistake {
            Mistake::PreparesInMemory => {}
            Mistake::PublishesAtPrepare => server.visible.extend(self.buffered.remove(transaction).unwrap()),
            _ => server.staged.extend(self.buffered.remove_entry(transaction)),
        }
        Ok(String::new())
    }

    fn commit(&mut self, transaction: &str, _: &str) -> Result<()> {
        let mut server = self.server.borrow_mut();
        let records = match self.mistake {
            Mistake::CommitsAgain => server.staged.get(transaction).cloned(),
            Mistake::PreparesInMemory => self.buffered.remove(transaction),
            _ => server.staged.remove(transaction),
        };
        server.visible.extend(records.unwrap_or_default());
        Ok(())
    }
}

impl SourceReader for Client {
    type Record = u32;

    fn poll(&mut self, _: &str, offset: &str, _: usize) -> Result<Polled<u32>> {
        let visible = &mut self.server.borrow_mut().visible;
        let at = if self.mistake == Mistake::KeepsItsOwnOffset { self.next } else { offset.parse().unwrap_or(0) };
        self.next = at + 1;
        let record = if self.mistake == Mistake::AcknowledgesAtOnce { visible.pop() } else { visible.get(at).copied() };
        Ok(record.map_or_else(|| Polled::finished(Vec::new(), at), |record| Polled::more(vec![record], at + 1)))
    }
}

const RECORDS: [u32; 9] = [1, 2, 3, 4, 5, 6, 7, 8, 8];

fn sink(mistake: Mistake, options: &CheckOptions) -> String {
    let server = Rc::<RefCell<Server>>::default();
    let (output, reset) = (
        || Ok(server.borrow().visible.clone()),
        || {
            server.take();
            Ok(())
        },
    );
    let checked = check_sink(|_| Ok(connect(&server, mistake)), &RECORDS, output, reset, options);
    checked.map_or_else(|error| error.to_string(), |()| "passed".to_owned())
}

fn source(mistake: Mistake, options: &CheckOptions) -> String {
    let server = Rc::<RefCell<Server>>::default();
    let reset = || {
        server.borrow_mut().visible = RECORDS.into();
        Ok(())
    };
    let checked = check_source(|_| Ok(connect(&server, mistake)), &RECORDS, reset, options);
    checked.map_or_else(|error| error.to_string(), |()| "passed".to_owned())
}

#[test]
fn the_checks_find_lost_and_repeated_records() {
    let (exactly, at_least) = (CheckOptions::new(), CheckOptions::new().at_least_once());
    for (outcome, expected) in [
        (sink(Mistake::None, &exactly), "passed"),
        (sink(Mistake::PublishesAtPrepare, &at_least), "passed"),
        (sink(Mistake::PublishesAtPrepare, &exactly), "killed after call 6 (prepare): 2 of the records are repeated"),
        (sink(Mistake::CommitsAgain, &exactly), "without a kill: 3 of the records are repeated"),
        (sink(Mistake::PreparesInMemory, &at_least), "killed before call 7 (commit): 2 of the records are missing"),
        (source(Mistake::None, &exactly), "passed"),
        (source(Mistake::KeepsItsOwnOffset, &at_least), "passed"),
        (
            source(Mistake::KeepsItsOwnOffset, &exactly),
            "killed before call 4 (checkpointed): 2 of the records are repeated",
        ),
        (source(Mistake::AcknowledgesAtOnce, &at_least), "killed after call 2 (poll): 1 of the records are missing"),
    ] {
        assert!(outcome.starts_with(expected), "{outcome} instead of {expected}");
    }
}

#[test]
fn a_pipeline_test_replaces_an_applications_own_connectors() {
    let build = |env: &Environment, _: &Args| {
        let open = |_: &_| Err::<Client, _>(Error::msg("the test must not open it"));
        let numbers = env.from_source(CustomSource::new(Json::new(), open).bounded(), "numbers");
        numbers.map(|number| number * 2).sink_to(CustomSink::new(Json::new(), open), "doubled");
        Ok(())
    };
    let output = run_pipeline(build, &PipelineOptions::new().json("numbers", [1, 2])).unwrap();
    assert_eq!(output.lines("doubled").unwrap(), ["2", "4"]);
}
