//! Seeded records, whole and damaged. A string of each length moves all that follows it across the edges of vectors.

use fastrand::Rng;
use millrace::batch::{BatchReader, BatchWriter};
use sql_scalar::{Column, Field, Row, Settings, Type, Value};

use crate::{Readers, fields, table};

const ROUNDS: usize = 1_500;
const DAMAGE: &[u8] = b"\"\\{}[],: \t\n\r#0159-+.eEZTn/\x00\x1f\x7f\x80\xc3\xff";

fn pick<T: Copy>(random: &mut Rng, choices: &[T]) -> T {
    choices[random.usize(..choices.len())]
}

fn digits(random: &mut Rng, count_max: usize) -> String {
    let alphabet = pick(random, &[&b"0123456789"[..], b"1234567899", b"09"]);
    (0..random.usize(1..=count_max)).map(|_| char::from(pick(random, alphabet))).collect()
}

fn number(random: &mut Rng, whole_max: usize, fraction_max: usize) -> String {
    let whole = digits(random, whole_max).parse::<u128>().unwrap();
    let fraction = (fraction_max > 0 && random.u8(..4) > 0).then(|| format!(".{}", digits(random, fraction_max)));
    format!("{}{whole}{}", pick(random, &["", "", "-"]), fraction.unwrap_or_default())
}

/// Returns a value's text, and whether JSON quotes it. Unless it `is_plain`, it may not fit its type.
fn value(random: &mut Rng, ty: &Type, length: usize, is_plain: bool) -> (String, bool) {
    let more = usize::from(!is_plain);
    let day =
        format!("{}-0{}-{}", pick(random, &["2024", "1969", "0001"]), random.u8(1..3), random.usize(27..29 + 3 * more));
    let clock =
        format!("{:02}:{:02}:{:02}", random.usize(..24 + more), random.usize(..60 + more), random.usize(..60 + more));
    match ty {
        _ if ty.is_string() => {
            let unusual = ["", "é", "🍵", r"\n", r"\u00e9", r"\ud83c\udf75", r"\ud83c", r#"\""#, r"\\", " "];
            let mut text = "x".repeat(length);
            text.insert_str(
                random.usize(..=length),
                pick(random, &unusual[..if is_plain { 3 } else { unusual.len() }]),
            );
            (text, true)
        }
        Type::TinyInt | Type::Int => (number(random, 2 + more, more), false),
        Type::BigInt if !is_plain => (
            pick(
                random,
                &["9223372036854775807", "-9223372036854775808", "9223372036854775808", "18446744073709551617"],
            )
            .into(),
            false,
        ),
        Type::BigInt => (number(random, 18, 0), false),
        Type::Decimal(6, _) => (number(random, 4 + more, 2 + more), false),
        Type::Decimal(..) => (number(random, 1 + 20 * more, 18 + more), false),
        Type::Double => (number(random, 17, 18) + pick(random, &["", "", "", "e3"]), false),
        Type::Boolean => (random.bool().to_string(), false),
        Type::Date => (day, true),
        _ => {
            let fraction = if random.bool() { format!(".{}", digits(random, 9 + more)) } else { String::new() };
            let zone = if matches!(ty, Type::TimestampLtz(_)) == (is_plain || random.bool()) { "Z" } else { "" };
            (format!("{day}{}{clock}{fraction}{zone}", pick(random, &[" ", "T"])), true)
        }
    }
}

fn object(random: &mut Rng, fields: &[Field], length: usize) -> String {
    let blank = pick(random, &["", "", " "]);
    let mut members = Vec::new();
    // Some names come twice, and some never.
    for field in fields.iter().chain(&fields[..usize::from(random.u8(..8) == 0)]) {
        let is_plain = random.u8(..24) > 0;
        let text = match &field.ty {
            _ if random.u8(..16) == 0 => continue,
            _ if random.u8(..16) == 0 => "null".to_owned(),
            Type::Row(inner) => object(random, inner, length % 7),
            Type::Array(_) => pick(random, &["[]", "[1, null]"]).to_owned(),
            ty => match value(random, ty, length, is_plain) {
                (text, is_quoted) if is_quoted == (is_plain || random.bool()) => format!("\"{text}\""),
                (text, _) => text,
            },
        };
        members.push(format!("\"{}\":{blank}{text}", field.name));
    }
    let unknown =
        [r#""other":{"a":[1.5e-3,"\"",{}],"s":true}"#, r#""S" : "upper""#, r#""\u0073":"escaped""#, r#""":0"#];
    if random.u8(..4) == 0 {
        members.push(pick(random, &unknown).to_owned());
        random.shuffle(&mut members);
    }
    format!("{{{blank}{}{blank}}}", members.join(&format!(",{blank}")))
}

fn blank(random: &mut Rng) -> &'static str {
    pick(random, &["", "", "", " ", " ", "\t", "\r\n    "])
}

/// Quotes a text, and chooses for each character whether to escape it.
fn spelled(random: &mut Rng, text: &str) -> String {
    let escaped_share = pick(random, &[0.0, 0.0, 0.1, 1.0]);
    let mut json = String::new();
    for letter in text.chars() {
        match letter {
            '"' | '\\' | '/' if random.bool() => json.extend(['\\', letter]),
            '\n' => json += r"\n",
            _ if matches!(letter, ..' ' | '"' | '\\') || random.f64() < escaped_share => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    json += &if random.bool() { format!(r"\u{unit:04x}") } else { format!(r"\u{unit:04X}") };
                }
            }
            _ => json.push(letter),
        }
    }
    format!("\"{json}\"")
}

fn untidy_string(random: &mut Rng, length: usize) -> String {
    let parts = ["x", "x !#", "é", "東", "🍵", "\"", "\\", "/", "\n", "\0", "\x7f", "]},:"];
    let text: String = (0..random.usize(..=length)).map(|_| pick(random, &parts)).collect();
    spelled(random, &text)
}

fn enclosed(random: &mut Rng, [open, close]: [char; 2], items: &[String]) -> String {
    let items: Vec<_> = items.iter().map(|item| format!("{}{item}{}", blank(random), blank(random))).collect();
    format!("{open}{}{}{close}", items.join(","), blank(random))
}

fn any_json(random: &mut Rng, levels: usize) -> String {
    if levels == 0 || random.bool() {
        return match random.u8(..3) {
            0 => untidy_string(random, 4),
            1 => number(random, 20, 20) + pick(random, &["", "", "e7", "E+07", "e-1"]),
            _ => pick(random, &["null", "true", "false"]).to_owned(),
        };
    }

    let values: Vec<_> = (0..random.u8(..3)).map(|_| any_json(random, levels - 1)).collect();
    if random.bool() {
        return enclosed(random, ['[', ']'], &values);
    }
    let members: Vec<_> = values.iter().map(|value| member(random, "s", value)).collect();
    enclosed(random, ['{', '}'], &members)
}

fn member(random: &mut Rng, name: &str, value: &str) -> String {
    format!("{}{}:{}{value}", spelled(random, name), blank(random), blank(random))
}

/// Returns a valid object with any of the fields, in any order and spelling.
fn untidy_object(random: &mut Rng, fields: &[Field], length: usize) -> String {
    let mut members = Vec::new();
    for _ in 0..random.u8(..7) {
        let Field { name, ty } = &fields[random.usize(..fields.len())];
        let mut name: Vec<char> = name.chars().collect();
        let text = match ty {
            // An undeclared name differs from a declared one in one place.
            _ if random.u8(..4) == 0 => {
                let at = random.usize(..name.len());
                name[at] = random.uppercase();
                any_json(random, 3)
            }
            _ if ty.is_string() => untidy_string(random, length),
            Type::Row(inner) => untidy_object(random, inner, length % 7),
            Type::Array(element) if element.is_string() => {
                let mut items: Vec<_> = (0..random.u8(..3)).map(|_| untidy_string(random, 3)).collect();
                items.extend(random.bool().then(|| any_json(random, 1)));
                enclosed(random, ['[', ']'], &items)
            }
            Type::Array(_) => "null".to_owned(),
            _ => match value(random, ty, length, true) {
                (text, true) => spelled(random, &text),
                (text, false) => text,
            },
        };
        members.push(member(random, &String::from_iter(name), &text));
    }
    enclosed(random, ['{', '}'], &members) + blank(random)
}

fn line(random: &mut Rng, fields: &[Field], length: usize) -> String {
    let mut field = |field: &Field| {
        let is_plain = random.u8(..24) > 0;
        match &field.ty {
            Type::Row(_) => "a;1".to_owned(),
            Type::Array(_) => "1;2".to_owned(),
            _ if !is_plain && random.bool() => pick(random, &["", " 1", "\"1\"", "\"a,\"\"b\""]).to_owned(),
            ty => value(random, ty, length, is_plain).0,
        }
    };
    fields.iter().map(&mut field).collect::<Vec<_>>().join(",")
}

/// The fast decoders have to take at least `share_min` of the undamaged records.
fn compare(mut readers: Readers, record: fn(&mut Rng, &[Field], usize) -> String, share_min: f64) {
    let mut random = Rng::with_seed(54);
    let mut taken = 0.0;
    for round in 0..ROUNDS {
        let whole = record(&mut random, &fields(), round % 49).into_bytes();
        taken += readers.compare(&whole);
        for _ in 0..2 {
            let mut damaged = whole.clone();
            let at = random.usize(..whole.len());
            match random.u8(..5) {
                0 => damaged.truncate(at),
                1 => _ = damaged.remove(at),
                2 => damaged.insert(at, pick(&mut random, DAMAGE)),
                3 => damaged.truncate(whole.len() - 1 - at % 2),
                _ => damaged[at] = pick(&mut random, DAMAGE),
            }
            readers.compare(&damaged);
        }
    }
    assert!(taken >= share_min * ROUNDS as f64, "the fast decoders have taken only {taken} records");
}

#[test]
fn the_fast_decoder_of_json_equals_the_general_one() {
    compare(Readers::json(), object, 0.5);
}

/// The records have more spellings of names than a decoder remembers.
#[test]
fn the_fast_decoder_takes_all_untidy_json_and_equals_the_general_one() {
    compare(Readers::json(), untidy_object, 1.0);
}

#[test]
fn the_fast_decoder_of_csv_equals_the_general_one() {
    compare(Readers::csv(), line, 0.5);
}

fn random_value(random: &mut Rng, ty: &Type, length: usize) -> Value {
    let round = 10i64.pow(random.u32(..4));
    let number = (random.i64(..) >> random.u32(..64)) / round * round;
    match ty {
        Type::Double if random.bool() => Value::Float(number as f64 / 10f64.powi(random.i32(..12).rem_euclid(12))),
        Type::Double => Value::Float(f64::from_bits(random.u64(..))),
        Type::Timestamp(_) | Type::TimestampLtz(_) => Value::Timestamp(number % (1 << 50), 0),
        _ if ty.is_string() => {
            let mut text = "x".repeat(length);
            text.insert_str(random.usize(..=length), pick(random, &["", "é", "\"", "\\", "\n", "\x1f", "\x7f"]));
            Value::Str(text.into())
        }
        _ => Value::Int(number),
    }
}

/// The elements of an array go the general way.
#[test]
fn the_fast_encoder_equals_the_general_one() {
    let mut random = Rng::with_seed(54);
    let decimals = [0, 2, 7, 18].map(|scale| Type::Decimal(38, scale));
    let others = [Type::BigInt, Type::Double, Type::Timestamp(3), Type::TimestampLtz(6), Type::STRING];
    for ty in decimals.into_iter().chain(others) {
        for options in ["", "json.encode.decimal-as-plain-number=true json.timestamp-format.standard=ISO-8601"] {
            let fields = [("a", ty.clone()), ("b", Type::Array(ty.clone().into()))]
                .map(|(name, ty)| Field { name: name.into(), ty });
            let table = table(&fields, &format!("connector=stream stream=s format=json {options}"));
            let mut encoder = sql_tables::sink(&table, &Settings::default()).unwrap().encoder.unwrap()();
            let values: Vec<_> = (0..ROUNDS).map(|round| random_value(&mut random, &ty, round % 49)).collect();
            let lists: Vec<_> = values.iter().map(|value| Value::List([value.clone()].into())).collect();
            let columns = [Column::of(&values), Column::of(&lists)];
            let mut out = BatchWriter::new(false, false);
            (0..ROUNDS).for_each(|position| {
                encoder.encode([None, Some(Row { columns: &columns, position })], &mut out).unwrap()
            });
            for record in BatchReader::new(out.finish()).unwrap().rows() {
                let text = str::from_utf8(record.payload).unwrap();
                let (fast, general) = text[r#"{"a":"#.len()..text.len() - 2].split_once(r#","b":["#).unwrap();
                assert_eq!(fast, general, "{ty} with {options}");
            }
        }
    }
}
