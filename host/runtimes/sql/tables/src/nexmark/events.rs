//! Events with the proportions, hot keys and sizes of the Nexmark suite (<https://github.com/nexmark/nexmark>).
//!
//! Invariant: an event depends only on its number and the rate. `tests/bench/sql/Events.java` makes the same events for
//! Flink, so both must draw their random numbers in the same order.

use std::iter::successors;
use std::ops::Range;

use sql_scalar::{Builder, Span, Tag, Text};

use super::random::Random;

/// 2024-12-31 23:59:30, so that even a short run has two days.
const START_MS: i64 = 1_735_689_570_000;
/// A round is one person, the auctions, and then bids.
const ROUND: i64 = 50;
const AUCTIONS_PER_ROUND: i64 = 3;
const FIRST_ID: i64 = 1000;
const ACTIVE_PEOPLE: i64 = 1000;
const OPEN_AUCTIONS: i64 = 100;
/// The number of people and auctions that can be referred to before they exist.
const LEAD: i64 = 10;
/// The distance between hot ids.
const HOT: i64 = 100;
const CHANNELS: i32 = 10_000;
const PRICE_STEPS: usize = 1024;

const HOT_CHANNELS: [&str; 4] = ["Google", "Facebook", "Baidu", "Apple"];
const STATES: [&str; 6] = ["AZ", "CA", "ID", "OR", "WA", "WY"];
const CITIES: [&str; 10] =
    ["Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"];
const FIRST_NAMES: [&str; 11] =
    ["Peter", "Paul", "Luke", "John", "Saul", "Vicky", "Kate", "Julie", "Sarah", "Deiter", "Walter"];
const LAST_NAMES: [&str; 9] = ["Shultz", "Abrams", "Spencer", "White", "Bartels", "Walton", "Smith", "Jones", "Noris"];

pub(super) struct Generator {
    rate: u64,
    letters: Text,
    words: Text,
    /// The names and URLs of channels, where each begins and the last one ends, and the same for the hot ones.
    channel_text: Text,
    channels: Vec<[usize; 3]>,
    hot_channels: Vec<[usize; 3]>,
    /// The product of two is log-uniform from 100 to 100 million. `pow` would round differently in Java.
    coarse_prices: Vec<f64>,
    fine_prices: Vec<f64>,
}

impl Generator {
    pub(super) fn new(rate: u64) -> Self {
        let random = &mut Random::new(-1);
        let paths = random.letters(Some('_'));
        let url = |random: &mut Random| {
            let folders = [(); 3].map(|()| &paths[random.piece(3, 5)]);
            format!("https://www.nexmark.com/{}/item.htm?query=1", folders.join("/"))
        };
        let channel = |number: i32, random: &mut Random| {
            let mut url = url(random);
            if random.below(10) > 0 {
                url = format!("{url}&channel_id={}", number.reverse_bits().unsigned_abs());
            }
            [format!("channel-{number}"), url]
        };
        let powers =
            |first: f64, factor: f64| successors(Some(first), |last| Some(last * factor)).take(PRICE_STEPS).collect();
        let letters = random.letters(None);
        let words = random.letters(Some(' '));
        let mut text = String::new();
        let mut append = |[name, url]: [String; 2]| {
            [String::new(), name, url].map(|part| {
                text += &part;
                text.len()
            })
        };
        let hot_channels = HOT_CHANNELS.map(|name| append([name.to_owned(), url(random)])).into();
        let channels = (0..CHANNELS).map(|number| append(channel(number, random))).collect();
        Self {
            rate,
            letters,
            words,
            channel_text: text.into(),
            channels,
            hot_channels,
            coarse_prices: powers(100.0, 1.013_583_133),
            fine_prices: powers(1.0, 1.000_013_175),
        }
    }

    /// Lets the columns refer to the generator's texts.
    pub(super) fn share_texts(&self, [_, people, auctions, bids]: &mut [Builder; 4]) {
        people.fields(8)[7].share_text(&self.letters);
        for (field, text) in [(1, &self.words), (2, &self.words), (9, &self.letters)] {
            auctions.fields(10)[field].share_text(text);
        }
        for (field, text) in [(3, &self.channel_text), (4, &self.channel_text), (6, &self.letters)] {
            bids.fields(7)[field].share_text(text);
        }
    }

    #[inline(always)]
    pub(super) fn event(&self, number: i64, [kinds, people, auctions, bids]: &mut [Builder; 4], row: usize) {
        let random = Random::new(number);
        match number % ROUND {
            0 => {
                kinds.set_int(row, 0);
                self.person(number, random, people.set_fields(row, 8), row);
            }
            1..=AUCTIONS_PER_ROUND => {
                kinds.set_int(row, 1);
                self.auction(number, random, auctions.set_fields(row, 10), row);
            }
            _ => {
                kinds.set_int(row, 2);
                self.bid(number, random, bids.set_fields(row, 7), row);
            }
        }
    }

    #[inline(never)]
    fn person(&self, number: i64, mut random: Random, fields: &mut [Builder], row: usize) {
        let name = [*random.pick(&FIRST_NAMES), " ", *random.pick(&LAST_NAMES)].concat();
        let email = [&self.letters[random.piece(3, 7)], "@", &self.letters[random.piece(3, 5)], ".com"].concat();
        let card: [u8; 19] = std::array::from_fn(|at| if at % 5 == 4 { b' ' } else { b'0' + random.below(10) as u8 });
        let city = random.pick(&CITIES).as_bytes();
        let texts = [name.as_bytes(), email.as_bytes(), &card, city, random.pick(&STATES).as_bytes()];
        fields[0].set_int(row, FIRST_ID + number / ROUND);
        fields[1..].iter_mut().zip(texts).for_each(|(field, text)| field.set_text(row, Span::of(text)));
        fields[6].set_word(row, Tag::Millis, self.time_ms(number));
        fields[7].set_part(row, extra(200 - 8 - texts.iter().map(|text| text.len()).sum::<usize>(), &mut random));
    }

    #[inline(never)]
    fn auction(&self, number: i64, mut random: Random, fields: &mut [Builder], row: usize) {
        let random = &mut random;
        let time_ms = self.time_ms(number);
        let horizon_ms = self.time_ms(number + OPEN_AUCTIONS * ROUND / AUCTIONS_PER_ROUND) - time_ms;
        let name = random.piece(3, 20);
        let description = random.piece(3, 100);
        let initial_bid = self.price(random);
        let used_bytes = 48 + name.len() + description.len();
        fields[0].set_int(row, FIRST_ID + number / ROUND * AUCTIONS_PER_ROUND + number % ROUND - 1);
        fields[1].set_part(row, name);
        fields[2].set_part(row, description);
        fields[3].set_int(row, initial_bid);
        fields[4].set_int(row, initial_bid + self.price(random));
        fields[5].set_word(row, Tag::Millis, time_ms);
        fields[6].set_word(row, Tag::Millis, time_ms + 1 + random.below(2 * horizon_ms));
        fields[7].set_int(row, person_id(number, 0, random));
        fields[8].set_int(row, 10 + random.below(5));
        fields[9].set_part(row, extra(500 - used_bytes, random));
    }

    #[inline(always)]
    fn bid(&self, number: i64, mut random: Random, fields: &mut [Builder], row: usize) {
        let random = &mut random;
        let Some(fields) = fields.first_chunk_mut::<7>() else { return };
        let last = (number / ROUND + 1) * AUCTIONS_PER_ROUND - 1;
        let first = (last - OPEN_AUCTIONS).max(0);
        let auction =
            if random.below(2) > 0 { last / HOT * HOT } else { first + random.below(last - first + 1 + LEAD) };
        let channels = if random.below(2) > 0 { &self.hot_channels } else { &self.channels };
        let [name, url, end] = *random.pick(channels);
        fields[0].set_int(row, FIRST_ID + auction);
        fields[1].set_int(row, person_id(number, 1, random));
        fields[2].set_int(row, self.price(random));
        fields[3].set_part(row, name..url);
        fields[4].set_part(row, url..end);
        fields[5].set_word(row, Tag::Millis, self.time_ms(number));
        fields[6].set_part(row, extra(100 - 32, random));
    }

    #[inline(always)]
    fn time_ms(&self, number: i64) -> i64 {
        START_MS + (number as u64 * 1000 / self.rate) as i64
    }

    #[inline(always)]
    fn price(&self, random: &mut Random) -> i64 {
        (random.pick(&self.coarse_prices) * random.pick(&self.fine_prices)) as i64
    }
}

/// Pads an event to its average size: 200 bytes for a person, 500 for an auction and 100 for a bid.
#[inline(always)]
fn extra(average_bytes: usize, random: &mut Random) -> Range<usize> {
    let average = average_bytes as i64;
    random.piece(average - average / 5, average + average / 5 + 1)
}

/// Three in four are the hot person of the moment.
#[inline(always)]
fn person_id(number: i64, hot_offset: i64, random: &mut Random) -> i64 {
    let last = number / ROUND;
    let active = ACTIVE_PEOPLE.min(last + 1);
    FIRST_ID
        + if random.below(4) > 0 {
            last / HOT * HOT + hot_offset
        } else {
            last + 1 - active + random.below(active + LEAD)
        }
}
