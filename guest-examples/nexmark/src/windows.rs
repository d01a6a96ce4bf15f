//! The queries with windows. Ties are always broken in the same way, so that the rows do not
//! depend on the parallelism.

use std::cmp::Reverse;
use std::time::Duration;

use millrace::prelude::*;

use crate::events::Event;

/// The length of all windows.
const SIZE: Duration = Duration::from_secs(10);
/// The distance between the windows of q5.
const SLIDE: Duration = Duration::from_secs(2);

/// (auction, bids).
pub type Bids = (i64, u64);

/// Adds up the bids of an auction.
struct Count;

impl AggregateFunction<Bids> for Count {
    type Accumulator = u64;
    type Output = u64;

    fn create(&self) -> u64 {
        0
    }

    #[inline]
    fn add(&self, count: &mut u64, (_, bids): Bids) {
        *count += bids;
    }

    fn merge(&self, count: &mut u64, other: u64) {
        *count += other;
    }

    fn result(&self, count: u64) -> u64 {
        count
    }
}

/// (end of the window, auction, bids).
pub type HotAuction = (i64, i64, u64);

/// q5: adds up the bids of each batch, so that fewer records cross the exchange.
pub fn counted_locally(bids: &Stream<Bids>) -> Stream<Bids> {
    bids.local_reduce_by(
        |bids: &Bids| bids.0,
        TumblingEventTimeWindows::of(SLIDE),
        |one, other| (one.0, one.1 + other.1),
    )
    .name("count here")
}

/// q5: the auction with the most bids in a ten-second window that slides by two seconds. The oldest auction wins a tie.
pub fn hot_auctions(bids: &Stream<Bids>) -> Stream<HotAuction> {
    fn hotter(one: HotAuction, other: HotAuction) -> HotAuction {
        let rank = |row: &HotAuction| (row.2, Reverse(row.1));
        if rank(&one) >= rank(&other) { one } else { other }
    }
    let ends = TumblingEventTimeWindows::of(SLIDE);
    let counts = bids
        .key_by(|bids| bids.0)
        .window(SlidingEventTimeWindows::of(SIZE, SLIDE))
        .aggregate_with(Count, |auction, window, count, ctx: &mut WindowContext<'_, HotAuction>| {
            ctx.collect((window.end, *auction, count));
            Ok(())
        })
        .name("count");
    // Each count has its window's maximum timestamp, so tumbling windows of one slide group the counts by window.
    counts.local_reduce(ends, hotter).name("hottest here").window_all(ends).reduce(hotter).name("hottest")
}

/// (auction, price, bidder, time).
pub type HighestBid = (i64, i64, i64, i64);

/// q7: the highest bid of each ten seconds. The earliest bid wins a tie.
pub fn highest_bids(bids: &Stream<HighestBid>) -> Stream<HighestBid> {
    fn higher(one: HighestBid, other: HighestBid) -> HighestBid {
        let rank = |row: &HighestBid| (row.1, Reverse((row.3, row.0, row.2)));
        if rank(&one) >= rank(&other) { one } else { other }
    }
    let windows = TumblingEventTimeWindows::of(SIZE);
    bids.local_reduce(windows, higher).name("highest here").window_all(windows).reduce(higher).name("highest")
}

/// (id, name, reserve).
pub type NewSeller = (i64, Text, i64);

/// q8: persons who registered and opened an auction in the same ten-second window, with each auction's reserve.
pub fn new_sellers(events: &Stream<Event>) -> Stream<NewSeller> {
    let persons = events.filter_map(|event| match event {
        Event::Person(person) => Some((person.id, person.name.clone())),
        _ => None,
    });
    let auctions = events.filter_map(|event| match event {
        Event::Auction(auction) => Some((auction.seller, auction.reserve)),
        _ => None,
    });
    persons
        .name("persons")
        .join(&auctions.name("auctions"))
        .where_(|person| person.0)
        .equal_to(|auction| auction.0)
        .window(TumblingEventTimeWindows::of(SIZE))
        .apply(|person, auction| (person.0, person.1.clone(), auction.1))
        .name("join")
}
