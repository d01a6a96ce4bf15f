//! Builds the steps without state: as parts of chains if the plan has them, or else with one call for each function.

use std::time::Duration;

use millrace::bulk::{Link, LinkKind};
use millrace::{Stream, WatermarkStrategy};

use super::Builder;
use crate::functions::chain::Head;
use crate::functions::states::Declared;
use crate::functions::watermarks::OfRecords;
use crate::functions::{connected, plain};
use crate::json::Json;

const NO_TIMESTAMP: &str =
    "the records have no timestamps of their own; pass a function that extracts each record's timestamp";

impl Builder<'_> {
    pub(super) fn map(&self, stream: &Stream<Json>, function: u32) -> Stream<Json> {
        let names = ("map", "Map");
        match self.runner() {
            Some(runner) => stream.link(names, Link { kind: LinkKind::Map, function }, runner.operator()),
            None => stream.process_bulk(names, plain::map(self.function(function))),
        }
    }

    pub(super) fn flat_map(&self, stream: &Stream<Json>, function: u32) -> Stream<Json> {
        let names = ("flat-map", "Flat Map");
        match self.runner() {
            Some(runner) => stream.link(names, Link { kind: LinkKind::FlatMap, function }, runner.operator()),
            None => stream.process_bulk(names, plain::flat_map(self.function(function))),
        }
    }

    pub(super) fn filter(&self, stream: &Stream<Json>, function: u32) -> Stream<Json> {
        let names = ("filter", "Filter");
        match self.runner() {
            Some(runner) => stream.link(names, Link { kind: LinkKind::Filter, function }, runner.operator()),
            None => stream.process_bulk(names, plain::filter(self.function(function))),
        }
    }

    pub(super) fn process(
        &self,
        stream: &Stream<Json>,
        function: u32,
        head: Option<Head>,
        has_end: bool,
    ) -> Stream<Json> {
        let names = ("process", "Process");
        let function = self.function(function);
        if head.is_none() {
            return stream.process_bulk(names, plain::process(function));
        }
        stream.process_bulk_to_end(names, move |declared| {
            let states = Declared::open(&[], &[], declared)?;
            Ok(connected::Process { function, head, has_end, cache: 0, states, is_broadcast: false })
        })
    }

    pub(super) fn timestamps(
        &self,
        stream: &Stream<Json>,
        (timestamps, has_times): (Option<u32>, bool),
        watermark: Option<u32>,
        delay_ms: i64,
        idle_ms: Option<u64>,
    ) -> Stream<Json> {
        let idleness = idle_ms.map(Duration::from_millis);
        let link = timestamps.map(|function| Link { kind: LinkKind::Timestamps { has_times }, function });

        // A watermark function needs every record, so its operator cannot be part of a longer chain.
        if let (Some(link), Some(runner), None) = (link, self.runner(), watermark) {
            return stream.timestamps_link(delay_ms, idleness, link, runner.operator());
        }

        let strategy = match watermark.map(|number| self.function(number)) {
            Some(function) => {
                let generator = move || OfRecords { function: function.clone(), events: Json::new() };
                WatermarkStrategy::for_generator(generator, |_: &Json| 0)
            }
            None => WatermarkStrategy::bounded_out_of_orderness(delay_ms, |_: &Json| 0),
        };
        let mut strategy = match (link, self.runner()) {
            (Some(link), Some(runner)) => {
                strategy.with_bulk_timestamps(move |records| runner.timestamps(link, &records))
            }
            (Some(link), None) => {
                strategy.with_bulk_timestamps(plain::timestamps(self.function(link.function), has_times))
            }
            (None, _) => {
                strategy.with_timestamp_assigner(|_, time| time.unwrap_or_else(|| std::panic::panic_any(NO_TIMESTAMP)))
            }
        };
        if let Some(idleness) = idleness {
            strategy = strategy.with_idleness(idleness);
        }
        stream.assign_timestamps_and_watermarks(strategy)
    }
}
