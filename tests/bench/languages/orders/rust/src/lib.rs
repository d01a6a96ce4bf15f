//! The job in Millrace's Rust.

use std::sync::LazyLock;
use std::time::Duration;

use chrono::DateTime;
use millrace::prelude::*;
use regex::Regex;
use serde::{Deserialize, Serialize};

const RECENT_MAX: usize = 3;

static SKU: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"^([A-Z]+)-(\d+)(?:-([A-Z]+))?$").expect("a valid pattern"));

#[derive(Clone, Data, Deserialize)]
struct Order {
    id: String,
    placed: String,
    status: String,
    customer: Customer,
    tags: Vec<String>,
    items: Vec<Item>,
    coupon: Option<String>,
}

#[derive(Clone, Data, Deserialize)]
struct Customer {
    id: String,
    email: String,
    address: Address,
}

#[derive(Clone, Data, Deserialize)]
struct Address {
    city: String,
    country: String,
}

#[derive(Clone, Data, Deserialize)]
struct Item {
    sku: String,
    cents: i64,
    quantity: Option<i64>,
    note: Option<String>,
}

#[derive(Clone, Data)]
struct Line {
    customer: String,
    category: String,
    group: String,
    cents: i64,
}

#[derive(Clone, Data, Default)]
struct Profile {
    lines: u32,
    spent: i64,
    recent: Vec<String>,
}

#[derive(Clone, Data, Serialize)]
struct Row {
    group: String,
    start: i64,
    lines: u32,
    cents: i64,
    repeats: u32,
    most: i64,
}

fn placed_ms(order: &Order) -> i64 {
    DateTime::parse_from_rfc3339(&order.placed).expect("an ISO timestamp").timestamp_millis()
}

fn lines_of(order: Order, lines: &mut Collector<Line>) {
    let Customer { id, email, address } = order.customer;
    let domain = email.split('@').nth(1).unwrap_or_default().to_lowercase();
    let percent = if order.coupon.is_some() { 90 } else { 100 };

    for item in order.items {
        let Some(sku) = SKU.captures(&item.sku) else { continue };
        let category = sku[1].to_lowercase();
        let group = format!("{}/{domain}/{category}", address.country);
        let cents = item.cents * item.quantity.unwrap_or(1) * percent / 100;
        lines.collect(Line { customer: id.clone(), category, group, cents });
    }
}

struct Profiles;

impl KeyedProcessFunction<String, Line> for Profiles {
    type Output = Row;
    type States = ValueState<Profile>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("profile")
    }

    fn process(&self, profile: &Self::States, line: Line, context: &mut KeyedContext<String, Row>) -> Result<()> {
        let row = profile.modify(|profile| {
            let profile = profile.get_or_insert_default();
            let repeats = u32::from(profile.recent.contains(&line.category));

            profile.lines += 1;
            profile.spent += line.cents;
            profile.recent.push(line.category);
            if profile.recent.len() > RECENT_MAX {
                profile.recent.remove(0);
            }
            Row { group: line.group, start: 0, lines: 1, cents: line.cents, repeats, most: profile.spent }
        });
        context.collect(row);
        Ok(())
    }
}

fn add(mut totals: Row, sale: Row) -> Row {
    totals.lines += sale.lines;
    totals.cents += sale.cents;
    totals.repeats += sale.repeats;
    totals.most = totals.most.max(sale.most);
    totals
}

#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    env.from_source(FileSource::json_lines::<Order>(args.inputs()?), "orders")
        .uid("orders")
        .assign_timestamps_and_watermarks(WatermarkStrategy::bounded_out_of_orderness(5_000, placed_ms))
        .filter(|order| order.status != "cancelled")
        .flat_map(lines_of)
        .key_by(|line| line.customer.clone())
        .process(Profiles)
        .uid("profiles")
        .key_by(|row| row.group.clone())
        .window(TumblingEventTimeWindows::of(Duration::from_secs(60)))
        .reduce_with(add, |_, window, row, context| {
            context.collect(Row { start: window.start, ..row });
            Ok(())
        })
        .uid("totals")
        .sink_to(FileSink::json(args.output()?), "rows")
        .uid("rows");
    Ok(())
}
