//! The functions that read the clock or draw random numbers. None of them is ever folded.

use std::cell::Cell;

use crate::ambient::{now_ms, random, watermark};
use crate::calendar::SECOND_MS;
use crate::convert::from_local;
use crate::function::{BIGINT, DOUBLE, Function, INT, compiled, strict, string, with_nulls};
use crate::node::Node;
use crate::numerals::to_hex;
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

/// The end of the year 9999, which stands for the end of the input.
const WATERMARK_MAX: i64 = 253_402_300_799_999;

pub const FUNCTIONS: &[Function] = &[
    with_nulls(
        "CURRENT_WATERMARK",
        "TIMESTAMP",
        |a| Ok(if matches!(a[0].ty, Type::TimestampLtz(_)) { Type::TimestampLtz(3) } else { Type::Timestamp(3) }),
        |_| Ok(if watermark() == i64::MIN { Value::Null } else { Value::Timestamp(watermark().min(WATERMARK_MAX), 0) }),
    ),
    strict(
        "NOW, CURRENT_TIMESTAMP, CURRENT_ROW_TIMESTAMP, PROCTIME",
        "",
        |_| Ok(Type::TimestampLtz(3)),
        |_| Ok(Value::Timestamp(now_ms(), 0)),
    ),
    strict("LOCALTIMESTAMP", "", |_| Ok(Type::Timestamp(3)), local_now),
    strict("CURRENT_TIME, LOCALTIME", "", |_| Ok(Type::Time(0)), local_now),
    strict("CURRENT_DATE", "", |_| Ok(Type::Date), local_now),
    strict("CURRENT UNIX_TIMESTAMP", "", BIGINT, |_| Ok(Value::Int(now_ms().div_euclid(SECOND_MS)))),
    compiled("RAND", "INTEGER?", DOUBLE, |site| Ok(drawing(site, 1, fraction))),
    compiled("RAND_INTEGER", "INTEGER, INTEGER?", INT, |site| Ok(drawing(site, 2, below))),
    strict(
        "UUID",
        "",
        |_| Ok(Type::Char(36)),
        |_| {
            let with_version = random() & !0xf000 | 0x4000;
            let with_variant = random() >> 2 | 1 << 63;
            let hex = to_hex([with_version.to_be_bytes(), with_variant.to_be_bytes()].as_flattened());
            string(&[&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
        },
    ),
];

fn local_now(a: &Args<'_>) -> Outcome {
    Ok(from_local(a.settings().to_local(now_ms()), 0, &a.context.result, a.settings()))
}

/// The generator that `java.util.Random` specifies, so that a seed gives Flink's numbers.
struct Generator(Cell<u64>);

impl Generator {
    const FACTOR: u64 = 0x5_deec_e66d;

    fn new(seed: i64) -> Self {
        Self(Cell::new(seed as u64 ^ Self::FACTOR))
    }

    fn bits(&self, count: u32) -> i64 {
        self.0.set(self.0.get().wrapping_mul(Self::FACTOR).wrapping_add(11) & ((1 << 48) - 1));
        (self.0.get() >> (48 - count)) as i64
    }
}

/// A constant seed starts one sequence. A seed from a column starts a new one for each row.
fn drawing(site: Site, arguments_with_seed: usize, draw: fn(&Generator, &Args<'_>) -> Outcome) -> Node {
    let has_seed = site.nodes.len() == arguments_with_seed;
    let sequence = site.constant(0).filter(|_| has_seed).map(|seed| Generator::new(seed.int()));
    site.strict(move |a| match &sequence {
        Some(generator) => draw(generator, a),
        None => draw(&Generator::new(if has_seed { a[0].int() } else { random() as i64 }), a),
    })
}

fn fraction(generator: &Generator, _: &Args<'_>) -> Outcome {
    Ok(Value::Float(((generator.bits(26) << 27) + generator.bits(27)) as f64 / (1u64 << 53) as f64))
}

fn below(generator: &Generator, a: &Args<'_>) -> Outcome {
    let bound = a.int_or(1, a[0].int());
    if !(1..1 << 31).contains(&bound) {
        return Err("the bound must be a positive INT".into());
    }
    if bound.count_ones() == 1 {
        return Ok(Value::Int((bound * generator.bits(31)) >> 31));
    }
    // Draws from the last, incomplete multiple of the bound would favour small numbers.
    loop {
        let drawn = generator.bits(31);
        if drawn - drawn % bound + bound <= 1 << 31 {
            return Ok(Value::Int(drawn % bound));
        }
    }
}
