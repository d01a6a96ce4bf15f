//! wc, q5, q7 and q8 on timely dataflow: event time is the dataflow's own time, and windows end when the frontier has
//! passed them.

use std::collections::{BTreeMap, VecDeque};

use compact_str::CompactString;
use nexmark::events::Event;
use nexmark::generator::Generator;
use peers::{HashMap, HighestBid, HotAuction, Run, SLIDE_MS, Sink, USAGE, WINDOW_MS, higher, hotter, route, sentence};
use timely::ExchangeData;
use timely::container::CapacityContainerBuilder;
use timely::dataflow::channels::pact::{Exchange, Pipeline};
use timely::dataflow::operators::Capability;
use timely::dataflow::operators::Operator;
use timely::dataflow::operators::generic::operator::source;
use timely::dataflow::operators::vec::{Filter, Map};
use timely::dataflow::{Scope, Stream};

type Vecs<T> = CapacityContainerBuilder<Vec<T>>;

/// Records that a source generates before it yields.
const BURST: u64 = 4096;

/// Generates the records i = worker, worker + p, ... A burst has the time of its first record.
fn generated<'s, T: Clone + 'static>(
    scope: Scope<'s, u64>,
    run: &Run,
    time: impl Fn(u64) -> u64 + 'static,
    make: impl Fn(u64) -> T + 'static,
) -> Stream<'s, u64, Vec<T>> {
    let step = scope.peers() as u64;
    let end = run.events;
    let mut next = scope.index() as u64;
    source::<_, Vecs<T>, _, _>(scope, "events", move |capability, info| {
        let activator = scope.activator_for(info.address);
        let mut capability = Some(capability);
        move |output| {
            let Some(cap) = &mut capability else { return };
            cap.downgrade(&time(next));
            let mut session = output.session(&*cap);
            let burst_end = end.min(next + BURST * step);
            while next < burst_end {
                session.give(make(next));
                next += step;
            }
            drop(session);
            if next >= end {
                capability = None;
            } else {
                activator.activate();
            }
        }
    })
}

fn events<'s>(scope: Scope<'s, u64>, run: &Run) -> Stream<'s, u64, Vec<Event>> {
    let generator: &'static Generator = Box::leak(Box::default());
    generated(scope, run, move |index| generator.event(index).time() as u64, move |index| generator.event(index))
}

/// Counts rows.
fn count<T: Clone + 'static>(rows: Stream<'_, u64, Vec<T>>) {
    let mut sink = Sink::default();
    rows.sink(Pipeline, "rows", move |(input, _)| {
        input.for_each(|_, rows| rows.drain(..).for_each(|row| sink.take(&row)));
    });
}

fn wc(scope: Scope<'_, u64>, run: &Run) {
    let words = generated(scope, run, |index| index / 100, sentence)
        .flat_map(|sentence| sentence.split(' ').map(CompactString::from));
    let pact = Exchange::new(|word: &CompactString| route(word));
    let counts = words.unary::<Vecs<(CompactString, u64)>, _, _, _>(pact, "count", |_, _| {
        let mut counts: HashMap<CompactString, u64> = HashMap::default();
        move |input, output| {
            input.for_each(|cap, words| {
                let mut session = output.session(&cap);
                for word in words.drain(..) {
                    let seen = match counts.get_mut(&word) {
                        Some(seen) => {
                            *seen += 1;
                            *seen
                        }
                        None => {
                            counts.insert(word.clone(), 1);
                            1
                        }
                    };
                    session.give((word, seen));
                }
            });
        }
    });
    count(counts);
}

/// Counts bids per pane of two seconds. A window is the sum of five panes, updated by adding one pane and removing
/// another.
fn q5(scope: Scope<'_, u64>, run: &Run) {
    const PANES: i64 = WINDOW_MS / SLIDE_MS;
    let bids = events(scope, run).flat_map(|event| match event {
        Event::Bid(bid) => Some((bid.auction, bid.time)),
        _ => None,
    });
    let pact = Exchange::new(|(auction, _): &(i64, i64)| route(auction));
    let counts = bids.unary_frontier::<Vecs<HotAuction>, _, _, _>(pact, "count", |_, _| {
        let mut panes: BTreeMap<i64, HashMap<i64, u64>> = BTreeMap::new();
        let mut window: HashMap<i64, u64> = HashMap::default();
        let mut summed: VecDeque<(i64, HashMap<i64, u64>)> = VecDeque::new();
        // Capability for the end of the next window.
        let mut due: Option<Capability<u64>> = None;
        move |(input, frontier), output| {
            input.for_each(|cap, bids| {
                let mut rest = &bids[..];
                while let Some((_, at)) = rest.first() {
                    let pane = at / SLIDE_MS;
                    let end = ((pane + 1) * SLIDE_MS) as u64;
                    if due.as_ref().is_none_or(|due| *due.time() > end) {
                        due = Some(cap.delayed(&end, 0));
                    }
                    let counts = panes.entry(pane).or_default();
                    let times = pane * SLIDE_MS..end as i64;
                    let same = rest.iter().take_while(|(_, at)| times.contains(at)).count();
                    for (auction, _) in &rest[..same] {
                        *counts.entry(*auction).or_insert(0) += 1;
                    }
                    rest = &rest[same..];
                }
                bids.clear();
            });
            while let Some(cap) = due.take_if(|due| !frontier.less_than(due.time())) {
                let end = *cap.time() as i64;
                let last = end / SLIDE_MS - 1;
                if let Some(pane) = panes.remove(&last) {
                    for (auction, count) in &pane {
                        *window.entry(*auction).or_insert(0) += count;
                    }
                    summed.push_back((last, pane));
                }
                while summed.front().is_some_and(|(pane, _)| *pane <= last - PANES) {
                    for (auction, count) in summed.pop_front().unwrap().1 {
                        let sum = window.get_mut(&auction).unwrap();
                        *sum -= count;
                        if *sum == 0 {
                            window.remove(&auction);
                        }
                    }
                }
                let rows = window.iter().map(|(auction, count)| (end, *auction, *count));
                if let Some(hottest) = rows.reduce(hotter) {
                    output.session(&cap).give(hottest);
                }
                if !panes.is_empty() || !summed.is_empty() {
                    due = Some(cap.delayed(&((end + SLIDE_MS) as u64)));
                }
            }
        }
    });
    count(best(counts, |row| row.0, hotter));
}

/// Returns the best row of each window over all workers, once the window's time has passed.
fn best<'s, R: ExchangeData + Copy>(
    rows: Stream<'s, u64, Vec<R>>,
    window: fn(&R) -> i64,
    better: impl Fn(R, R) -> R + 'static,
) -> Stream<'s, u64, Vec<R>> {
    let pact = Exchange::new(move |row: &R| route(&window(row)));
    rows.unary_frontier::<Vecs<R>, _, _, _>(pact, "best", move |_, _| {
        let mut open: BTreeMap<u64, (Capability<u64>, R)> = BTreeMap::new();
        move |(input, frontier), output| {
            input.for_each(|cap, rows| {
                let cap = cap.retain_least(0).unwrap();
                for row in rows.drain(..) {
                    let (_, known) = open.entry(*cap.time()).or_insert_with(|| (cap.clone(), row));
                    *known = better(*known, row);
                }
            });
            while let Some(first) = open.first_entry().filter(|first| !frontier.less_equal(first.key())) {
                let (cap, row) = first.remove();
                output.session(&cap).give(row);
            }
        }
    })
}

fn q7(scope: Scope<'_, u64>, run: &Run) {
    let bids = events(scope, run).flat_map(|event| match event {
        Event::Bid(bid) => Some((bid.auction, bid.price, bid.bidder, bid.time)),
        _ => None,
    });
    let here = bids.unary_frontier::<Vecs<HighestBid>, _, _, _>(Pipeline, "highest here", |_, _| {
        let mut open: VecDeque<(i64, Capability<u64>, HighestBid)> = VecDeque::new();
        move |(input, frontier), output| {
            input.for_each(|cap, bids| {
                for bid in bids.drain(..) {
                    match open.back_mut() {
                        Some((end, _, known)) if bid.3 < *end => {
                            if bid.1 >= known.1 {
                                *known = higher(*known, bid);
                            }
                        }
                        _ => {
                            let end = (bid.3 / WINDOW_MS + 1) * WINDOW_MS;
                            open.push_back((end, cap.delayed(&(end as u64), 0), bid));
                        }
                    }
                }
            });
            while let Some((_, cap, row)) = open.pop_front_if(|first| !frontier.less_than(&(first.0 as u64))) {
                output.session(&cap).give(row);
            }
        }
    });
    count(best(here, |row| row.3 / WINDOW_MS, higher));
}

/// Persons and auctions of a window, joined at its end.
#[derive(Default)]
struct Sellers {
    names: HashMap<i64, CompactString>,
    auctions: Vec<(i64, i64)>,
}

fn q8(scope: Scope<'_, u64>, run: &Run) {
    let events = events(scope, run).filter(|event| !matches!(event, Event::Bid(_)));
    let persons = events.clone().flat_map(|event| match event {
        Event::Person(person) => Some((person.id, CompactString::from(person.name.as_str()), person.time)),
        _ => None,
    });
    let auctions = events.flat_map(|event| match event {
        Event::Auction(auction) => Some((auction.seller, auction.reserve, auction.time)),
        _ => None,
    });
    let by_person = Exchange::new(|person: &(i64, CompactString, i64)| route(&person.0));
    let by_seller = Exchange::new(|auction: &(i64, i64, i64)| route(&auction.0));
    let sellers = persons.binary_frontier::<_, Vecs<(i64, CompactString, i64)>, _, _, _, _>(
        auctions,
        by_person,
        by_seller,
        "join",
        |_, _| {
            let mut open: BTreeMap<i64, (Capability<u64>, Sellers)> = BTreeMap::new();
            let end = |time: i64| (time / WINDOW_MS + 1) * WINDOW_MS;
            move |(persons, persons_frontier), (auctions, auctions_frontier), output| {
                persons.for_each(|cap, rows| {
                    for (id, name, at) in rows.drain(..) {
                        let end = end(at);
                        let window =
                            open.entry(end).or_insert_with(|| (cap.delayed(&(end as u64), 0), Sellers::default()));
                        window.1.names.insert(id, name);
                    }
                });
                auctions.for_each(|cap, rows| {
                    for (seller, reserve, at) in rows.drain(..) {
                        let end = end(at);
                        let window =
                            open.entry(end).or_insert_with(|| (cap.delayed(&(end as u64), 0), Sellers::default()));
                        window.1.auctions.push((seller, reserve));
                    }
                });
                let over = |end: u64| !persons_frontier.less_than(&end) && !auctions_frontier.less_than(&end);
                while let Some(first) = open.first_entry().filter(|first| over(*first.key() as u64)) {
                    let (cap, sellers) = first.remove();
                    let mut session = output.session(&cap);
                    for (seller, reserve) in sellers.auctions {
                        if let Some(name) = sellers.names.get(&seller) {
                            session.give((seller, name.clone(), reserve));
                        }
                    }
                }
            }
        },
    );
    count(sellers);
}

fn main() {
    peers::measure(execute);
}

fn execute(run: Run) {
    let config = if run.parallelism == 1 { timely::Config::thread() } else { timely::Config::process(run.parallelism) };
    let workers = timely::execute(config, move |worker| {
        worker.dataflow::<u64, _, _>(|scope| match run.query.as_str() {
            "wc" => wc(scope, &run),
            "q5" => q5(scope, &run),
            "q7" => q7(scope, &run),
            "q8" => q8(scope, &run),
            other => panic!("unknown query {other}; {USAGE}"),
        });
    });
    for outcome in workers.expect("the workers start").join() {
        outcome.expect("a worker runs to its end");
    }
}
