//! Workloads with large state.

use std::str::FromStr;

use millrace::prelude::*;

use crate::source::Generate;

/// A prime, so that its multiples meet every key once.
const SCATTER: u64 = 2_654_435_761;

/// The order in which keys come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Ascending,
    /// Each key is as likely as any other to come again.
    Random,
    /// The n-th most frequent key comes about 1/n as often as the first.
    Zipf,
}

impl FromStr for Order {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        match text {
            "ascending" => Ok(Self::Ascending),
            "random" => Ok(Self::Random),
            "zipf" => Ok(Self::Zipf),
            _ => Err("write ascending, random or zipf"),
        }
    }
}

/// Generates every key once, then the first ones again and again.
pub struct Keys {
    /// Total number of keys.
    pub all: u64,
    /// Number of keys that repeat.
    pub again: u64,
    pub order: Order,
}

/// Returns a random number from 0 up to 1.
fn fraction(index: u64) -> f64 {
    let mixed = index.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ mixed >> 32).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 11) as f64 / (1_u64 << 53) as f64
}

impl Generate for Keys {
    type Record = Text;

    #[inline]
    fn record(&self, index: u64) -> (Text, usize) {
        let rank = match self.order {
            _ if index < self.all => index,
            Order::Ascending => index % self.again,
            Order::Random => (fraction(index) * self.again as f64) as u64,
            Order::Zipf => (self.again as f64).powf(fraction(index)) as u64 - 1,
        };
        let number = if self.order == Order::Ascending { rank } else { rank.wrapping_mul(SCATTER) % self.all.max(1) };
        (Text::from(format!("key-{number}").as_str()), 0)
    }
}

/// The running count of each key, in a value with this many further bytes.
pub struct PaddedCount(pub usize);

impl KeyedProcessFunction<Text, Text> for PaddedCount {
    type Output = (Text, u64);
    type States = ValueState<(u64, String)>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("count")
    }

    fn process(&self, count: &Self::States, key: Text, ctx: &mut KeyedContext<Text, Self::Output>) -> Result<()> {
        let seen = count.modify(|value| {
            let (seen, _) = value.get_or_insert_with(|| (0, "x".repeat(self.0)));
            *seen += 1;
            *seen
        });
        ctx.collect((key, seen));
        Ok(())
    }
}

/// Sets a timer for each number at a scattered time. They all fire when the input ends, and emit their numbers.
pub struct Remind;

impl KeyedProcessFunction<i64, i64> for Remind {
    type Output = i64;
    type States = ();

    fn open(&self, _: &mut States) -> Result<()> {
        Ok(())
    }

    fn process(&self, (): &(), number: i64, ctx: &mut KeyedContext<i64, i64>) -> Result<()> {
        ctx.register_event_time_timer((fraction(number as u64) * 1e9) as i64);
        Ok(())
    }

    fn on_timer(&self, (): &(), _: Clock, _: i64, ctx: &mut KeyedContext<i64, i64>) -> Result<()> {
        ctx.collect(*ctx.key());
        Ok(())
    }
}
