//! The per-record functions of the queries.

use millrace::prelude::*;

use crate::events::Bid;

/// q1: converts the price to whole euro cents.
#[inline]
pub fn in_euros(bid: Bid) -> Bid {
    Bid { price: bid.price * 908 / 1000, ..bid }
}

/// q2: selects the watched auctions.
#[inline]
pub fn is_watched(bid: &Bid) -> bool {
    bid.auction % 123 == 0
}

/// wc: a record for each word of a sentence.
#[inline]
pub fn split(sentence: Text, out: &mut Collector<Text>) {
    sentence.words().for_each(|word| out.collect(word));
}

/// wc: the running count of each word.
pub struct Count;

impl KeyedProcessFunction<Text, Text> for Count {
    type Output = (Text, u64);
    type States = ValueState<u64>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("count")
    }

    #[inline]
    fn process(&self, count: &Self::States, word: Text, ctx: &mut KeyedContext<Text, Self::Output>) -> Result<()> {
        let seen = count.modify(|count| {
            let seen = count.unwrap_or(0) + 1;
            *count = Some(seen);
            seen
        });
        ctx.collect((word, seen));
        Ok(())
    }
}
