//! wc, q5, q7 and q8 on Renoir, with its source, exchange, timestamps and watermarks.
//!
//! The windows are custom operators. Renoir's own event-time windows begin at the first record of each key, so they
//! would give different rows.

use std::collections::{BTreeMap, VecDeque};

use compact_str::CompactString;
use nexmark::events::Event;
use nexmark::generator::Generator;
use peers::{HashMap, HotAuction, Run, SLIDE_MS, Sink, USAGE, WINDOW_MS, higher, hotter, route, sentence};
use renoir::operator::{ElementGenerator, Operator, StreamElement};
use renoir::{BatchMode, Replication, RuntimeConfig, Stream, StreamContext};

/// Number of records in a batch, and between two watermarks.
const BATCH: usize = 4096;

/// Generates the indexes replica, replica + p, ...
fn indexes(context: &StreamContext, run: &Run) -> Stream<impl Operator<Out = u64> + use<>> {
    let end = run.events;
    context
        .stream_par_iter(move |replica: u64, replicas: u64| (replica..end).step_by(replicas as usize))
        .batch_mode(BatchMode::fixed(BATCH))
}

/// Generates events and emits what `select` takes from them. Renoir's operators and records must be `Send`, which the
/// generator and its events are not. So each thread has its own generator, and events never leave the first operator.
fn events<T, F>(context: &StreamContext, run: &Run, select: F) -> Stream<impl Operator<Out = T> + use<T, F>>
where
    T: Clone + Send + 'static,
    F: Fn(Event) -> Option<T> + Clone + Send + 'static,
{
    thread_local! {
        static GENERATOR: &'static Generator = Box::leak(Box::default());
    }
    let timed = indexes(context, run).filter_map(move |index| {
        let event = GENERATOR.with(|generator| *generator).event(index);
        let time = event.time();
        Some((time, select(event)?))
    });
    let mut records = 0usize;
    let watermark = move |_: &(i64, T), time: &i64| {
        records += 1;
        // More records of the same millisecond may follow.
        records.is_multiple_of(BATCH).then_some(time - 1)
    };
    timed.add_timestamps(|(time, _)| *time, watermark).map(|(_, record)| record)
}

/// Counts rows.
fn count(rows: Stream<impl Operator + 'static>) {
    let mut sink = Sink::default();
    rows.for_each(move |row| sink.take(&row));
}

/// The state of an operator's open windows.
trait Windows: Clone + Send + 'static {
    type In;
    type Out: Clone + Send + 'static;

    fn add(&mut self, time: i64, record: Self::In);

    /// Closes the windows whose last millisecond is not after `until`, and emits their rows at that millisecond.
    fn close(&mut self, until: i64, emit: impl FnMut(i64, Self::Out));
}

/// Returns an operator that closes windows at watermarks and at the end of the input.
fn windows<W: Windows, Op: Operator<Out = W::In> + 'static>(
    mut windows: W,
) -> impl FnMut(ElementGenerator<'_, Op>) -> StreamElement<W::Out> + Clone + Send + 'static {
    let mut out: VecDeque<StreamElement<W::Out>> = VecDeque::new();
    move |mut input| loop {
        if let Some(element) = out.pop_front() {
            return element;
        }
        match input.next() {
            StreamElement::Timestamped(record, time) => windows.add(time, record),
            StreamElement::Watermark(until) => {
                windows.close(until, |time, row| out.push_back(StreamElement::Timestamped(row, time)));
                out.push_back(StreamElement::Watermark(until));
            }
            StreamElement::FlushAndRestart => {
                windows.close(i64::MAX, |time, row| out.push_back(StreamElement::Timestamped(row, time)));
                out.push_back(StreamElement::FlushAndRestart);
            }
            StreamElement::FlushBatch => return StreamElement::FlushBatch,
            StreamElement::Terminate => return StreamElement::Terminate,
            StreamElement::Item(_) => unreachable!("all records have timestamps"),
        }
    }
}

/// Returns the last millisecond of the tumbling window that contains `time`.
fn last_ms(time: i64, size_ms: i64) -> i64 {
    (time / size_ms + 1) * size_ms - 1
}

/// The best row of each tumbling window, by the window's last millisecond.
#[derive(Clone)]
struct Best<R, F> {
    open: BTreeMap<i64, R>,
    size_ms: i64,
    better: F,
}

impl<R, F> Best<R, F> {
    fn new(size_ms: i64, better: F) -> Self {
        Self { open: BTreeMap::new(), size_ms, better }
    }
}

impl<R: Copy + Send + 'static, F: Fn(R, R) -> R + Clone + Send + 'static> Windows for Best<R, F> {
    type In = R;
    type Out = R;

    #[inline]
    fn add(&mut self, time: i64, row: R) {
        let known = match self.open.last_entry() {
            // Most rows belong to the newest window, and need neither a division nor a search.
            Some(newest) if (0..self.size_ms).contains(&(newest.key() - time)) => newest.into_mut(),
            _ => self.open.entry(last_ms(time, self.size_ms)).or_insert(row),
        };
        *known = (self.better)(*known, row);
    }

    fn close(&mut self, until: i64, mut emit: impl FnMut(i64, R)) {
        while let Some(first) = self.open.first_entry().filter(|first| *first.key() <= until) {
            emit(*first.key(), first.remove());
        }
    }
}

fn wc(context: &StreamContext, run: &Run) {
    let words = indexes(context, run)
        .flat_map(|index| sentence(index).split(' ').map(CompactString::from))
        .repartition_by(Replication::Unlimited, |word: &CompactString| route(word));
    let mut counts: HashMap<CompactString, u64> = HashMap::default();
    count(words.rich_map_custom(move |mut input: ElementGenerator<'_, _>| {
        input.next().map(|word: CompactString| {
            if let Some(seen) = counts.get_mut(&word) {
                *seen += 1;
                (word, *seen)
            } else {
                counts.insert(word.clone(), 1);
                (word, 1)
            }
        })
    }));
}

/// Counts bids per pane of two seconds. A window is the sum of five panes, updated by adding one pane and removing
/// another.
#[derive(Clone, Default)]
struct HotAuctions {
    /// The pane of the latest bid. It is kept outside `panes` to save a search for each bid.
    current: Option<(i64, HashMap<i64, u64>)>,
    panes: BTreeMap<i64, HashMap<i64, u64>>,
    window: HashMap<i64, u64>,
    /// The panes that make up `window`.
    summed: VecDeque<(i64, HashMap<i64, u64>)>,
    /// The last pane of the next window.
    due: Option<i64>,
}

impl Windows for HotAuctions {
    type In = i64;
    type Out = HotAuction;

    #[inline]
    fn add(&mut self, time: i64, auction: i64) {
        let pane = time / SLIDE_MS;
        if let Some((other, counts)) = self.current.take_if(|(current, _)| *current != pane) {
            self.panes.insert(other, counts);
        }
        let (_, counts) = self.current.get_or_insert_with(|| {
            self.due = Some(self.due.map_or(pane, |due| due.min(pane)));
            (pane, self.panes.remove(&pane).unwrap_or_default())
        });
        *counts.entry(auction).or_insert(0) += 1;
    }

    fn close(&mut self, until: i64, mut emit: impl FnMut(i64, HotAuction)) {
        while let Some(last) = self.due.filter(|last| last_ms(last * SLIDE_MS, SLIDE_MS) <= until) {
            self.panes.extend(self.current.take());
            if let Some(counts) = self.panes.remove(&last) {
                for (auction, count) in &counts {
                    *self.window.entry(*auction).or_insert(0) += count;
                }
                self.summed.push_back((last, counts));
            }
            while let Some((_, counts)) = self.summed.pop_front_if(|(pane, _)| *pane <= last - WINDOW_MS / SLIDE_MS) {
                for (auction, count) in counts {
                    let sum = self.window.get_mut(&auction).expect("the pane was added to the window");
                    *sum -= count;
                    if *sum == 0 {
                        self.window.remove(&auction);
                    }
                }
            }
            let end = (last + 1) * SLIDE_MS;
            if let Some(row) = self.window.iter().map(|(auction, count)| (end, *auction, *count)).reduce(hotter) {
                emit(end - 1, row);
            }
            self.due = (!self.panes.is_empty() || !self.summed.is_empty()).then_some(last + 1);
        }
    }
}

fn q5(context: &StreamContext, run: &Run) {
    let bids = events(context, run, |event| match event {
        Event::Bid(bid) => Some(bid.auction),
        _ => None,
    });
    let here = bids
        .repartition_by(Replication::Unlimited, |auction: &i64| route(auction))
        .rich_map_custom(windows(HotAuctions::default()));
    count(here.replication(Replication::One).rich_map_custom(windows(Best::new(SLIDE_MS, hotter))));
}

fn q7(context: &StreamContext, run: &Run) {
    let bids = events(context, run, |event| match event {
        Event::Bid(bid) => Some((bid.auction, bid.price, bid.bidder, bid.time)),
        _ => None,
    });
    let here = bids.rich_map_custom(windows(Best::new(WINDOW_MS, higher)));
    count(here.replication(Replication::One).rich_map_custom(windows(Best::new(WINDOW_MS, higher))));
}

/// A person's id with either the name or the reserve of an auction. `Result` serves as a serialisable "either".
type PersonOrAuction = (i64, Result<CompactString, i64>);

/// Persons and auctions of a window, joined at its end.
#[derive(Clone, Default)]
struct Sellers {
    names: HashMap<i64, CompactString>,
    auctions: Vec<(i64, i64)>,
}

/// The open windows of q8, by their last millisecond.
#[derive(Clone, Default)]
struct NewSellers(BTreeMap<i64, Sellers>);

impl Windows for NewSellers {
    type In = PersonOrAuction;
    type Out = (i64, CompactString, i64);

    #[inline]
    fn add(&mut self, time: i64, record: PersonOrAuction) {
        let sellers = self.0.entry(last_ms(time, WINDOW_MS)).or_default();
        match record {
            (id, Ok(name)) => _ = sellers.names.insert(id, name),
            (seller, Err(reserve)) => sellers.auctions.push((seller, reserve)),
        }
    }

    fn close(&mut self, until: i64, mut emit: impl FnMut(i64, Self::Out)) {
        while let Some(first) = self.0.first_entry().filter(|first| *first.key() <= until) {
            let (time, sellers) = first.remove_entry();
            for (seller, reserve) in sellers.auctions {
                if let Some(name) = sellers.names.get(&seller) {
                    emit(time, (seller, name.clone(), reserve));
                }
            }
        }
    }
}

fn q8(context: &StreamContext, run: &Run) {
    let both = events(context, run, |event| match event {
        Event::Person(person) => Some((person.id, Ok(CompactString::from(person.name.as_str())))),
        Event::Auction(auction) => Some((auction.seller, Err(auction.reserve))),
        Event::Bid(_) => None,
    });
    let by_person = both.repartition_by(Replication::Unlimited, |(id, _): &PersonOrAuction| route(id));
    count(by_person.rich_map_custom(windows(NewSellers::default())));
}

fn main() {
    peers::measure(|run| {
        let context = StreamContext::new(RuntimeConfig::local(run.parallelism as u64).expect(USAGE));
        match run.query.as_str() {
            "wc" => wc(&context, &run),
            "q5" => q5(&context, &run),
            "q7" => q7(&context, &run),
            "q8" => q8(&context, &run),
            other => panic!("unknown query {other}; {USAGE}"),
        }
        context.execute_blocking();
    });
}
