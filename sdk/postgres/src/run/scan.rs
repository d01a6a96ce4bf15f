//! Reads a stored table. Its rows are JSON with all fields in their order, and without blanks.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use millrace_formats::typed::RowType;

use super::executor::{Consumer, Machine};
use crate::error::{Result, fail};
use crate::plan::{EQUAL, Expr, ExprKind, Operator, Plan, Slot};
use crate::values::text::{self, checked_text};
use crate::values::types::Type;
use crate::values::value::Value;

/// Maximum number of keys that are looked up. With more, the whole table is read.
const KEYS_MAX: usize = 10_000;

fn damaged<T>() -> Result<T> {
    fail("XX001", "a stored row does not match its table's schema")
}

/// Takes the JSON of one value.
fn take_value<'j>(rest: &mut &'j [u8]) -> Result<&'j [u8]> {
    let mut depth = 0;
    let mut at = 0;
    while let Some(byte) = rest.get(at) {
        match byte {
            b',' | b'}' | b']' if depth == 0 => return rest.split_off(..at).map_or_else(damaged, Ok),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            b'"' => {
                at += 1;
                while let Some(letter) = rest.get(at).filter(|letter| **letter != b'"') {
                    at += if *letter == b'\\' { 2 } else { 1 };
                }
            }
            _ => {}
        }
        at += 1;
    }
    damaged()
}

/// Returns a number of at most seven digits without a sign, and its length. It has no loop, since the sandbox
/// checks the time in each turn.
#[inline(always)]
fn short_integer(row: &[u8], start: usize) -> Option<(i64, usize)> {
    const EACH: u64 = u64::MAX / 255;
    let from = start.min(row.len().checked_sub(8)?);
    let word = u64::from_le_bytes(*row[from..].first_chunk()?).checked_shr(8 * (start - from) as u32)?;
    let digits = word ^ (EACH * u64::from(b'0'));
    let length = (digits & (EACH * 0xf0)).trailing_zeros() / 8;
    if !(1..8).contains(&length) {
        return None;
    }
    // Joins neighbours to pairs, those to fours, and those to the number.
    let ones = digits << (64 - 8 * length);
    let pairs = (ones * 10 + (ones >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    Some((i64::from((fours * 10_000 + (fours >> 32)) as u32), length as usize))
}

struct Field {
    /// The length of its label, and of the comma or brace before that.
    skipped: usize,
    of: Type,
    is_integer: bool,
    /// Missing unless the statement uses it.
    slot: Option<Slot>,
}

/// Returns the only values of a column that can meet a condition.
fn allowed_values(condition: &Expr, slot: Slot) -> Option<Vec<Value>> {
    let is_column = |expr: &Expr| match (&expr.kind, expr.operands.as_slice()) {
        (ExprKind::Cast, [narrow]) if expr.of.is_integer() && narrow.of.is_integer() => {
            narrow.as_column() == Some(slot)
        }
        _ => expr.as_column() == Some(slot),
    };
    match (&condition.kind, condition.operands.as_slice()) {
        (ExprKind::Member, [column, items]) if is_column(column) => {
            Some(items.as_constant()?.non_null()?.array().to_vec())
        }
        (kind, [column, value] | [value, column]) if *kind == EQUAL && is_column(column) => {
            Some(vec![value.as_constant()?.clone()])
        }
        (ExprKind::Or, parts) => {
            Some(parts.iter().map(|part| allowed_values(part, slot)).collect::<Option<Vec<_>>>()?.concat())
        }
        (ExprKind::And, parts) => parts.iter().find_map(|part| allowed_values(part, slot)),
        _ => None,
    }
}

impl<'a> Machine<'a> {
    /// Runs any plan. A table leaves out some of the rows that do not meet the conditions.
    pub fn scan(&mut self, plan: &Plan, conditions: &[Expr], consumer: Consumer<'_, 'a>) -> Result<bool> {
        let Operator::Scan { table, row_type } = &plan.operator else { return self.run(plan, consumer) };
        let cursor = plan.slots[0] as u32;
        let keys = self.keys(&self.context.tables[*table].key, row_type, &plan.slots, conditions);
        self.storage.start_scan(cursor, *table, keys.as_deref());
        let fields = row_type.fields().iter().zip(&plan.slots);
        let fields = fields.map(|(field, slot)| {
            let of = Type::of_stored(&field.of.kind).0;
            Field {
                skipped: 1 + field.label.len(),
                of,
                is_integer: of.is_integer(),
                slot: self.is_used[*slot].then_some(*slot),
            }
        });
        let mut fields: Vec<_> = fields.collect();
        while fields.pop_if(|field| field.slot.is_none()).is_some() {}
        let mut outcome = Ok(true);
        let storage = self.storage;
        storage.rows(cursor, &mut |json| match self.decode_row(json, &fields).and_then(|()| consumer(self)) {
            Ok(true) => true,
            last => {
                outcome = last;
                false
            }
        });
        outcome
    }

    fn keys(
        &self,
        key: &[String],
        row_type: &RowType,
        slots: &[Slot],
        conditions: &[Expr],
    ) -> Option<Vec<Vec<String>>> {
        key.first()?;
        key.iter().try_fold(vec![Vec::new()], |keys, name| {
            let at = row_type.position(name)?;
            // The store spells bytes in another way, and a time may have more digits there.
            let of = Some(Type::of_stored(&row_type.fields()[at].of.kind).0);
            let of = of.filter(|of| of.is_number() || matches!(of, Type::Text | Type::Uuid | Type::Date))?;
            let values = conditions.iter().find_map(|condition| allowed_values(condition, slots[at]))?;
            let texts =
                values.iter().filter_map(Value::non_null).map(|value| text::write(value, of, self.context).ok());
            let texts: Vec<_> = texts.collect::<Option<_>>()?;
            let longer =
                keys.iter().flat_map(|key| texts.iter().map(move |text| [key, std::slice::from_ref(text)].concat()));
            (keys.len().saturating_mul(texts.len()) <= KEYS_MAX).then(|| longer.collect())
        })
    }

    fn decode_row(&mut self, json: &[u8], fields: &[Field]) -> Result<()> {
        let mut at = 0;
        for field in fields {
            at += field.skipped;
            if field.is_integer
                && let Some((number, length)) = short_integer(json, at)
            {
                at += length;
                match field.slot.map(|slot| &mut self.slots[slot]) {
                    Some(Value::Int(held)) => *held = number,
                    Some(other) => *other = number.into(),
                    None => {}
                }
                continue;
            }
            let value = take_value(&mut json.get(at..).unwrap_or_default())?;
            at += value.len();
            if let Some(slot) = field.slot {
                self.slots[slot] = self.decode(value, field.of)?;
            }
        }
        Ok(())
    }

    fn decode(&self, json: &[u8], of: Type) -> Result<Value> {
        let negative = |digits: &[u8]| {
            digits.iter().fold(0_i64, |sum, digit| sum.wrapping_mul(10).wrapping_sub((digit & 15).into()))
        };
        match (json, of) {
            ([b'n', ..], _) => Ok(Value::Null),
            ([b'-', digits @ ..], _) if of.is_integer() => Ok(negative(digits).into()),
            _ if of.is_integer() => Ok(negative(json).wrapping_neg().into()),
            (_, Type::Bool) => Ok((json == b"true").into()),
            (_, Type::Json) => checked_text(json).map(Value::from),
            ([b'[', ..], Type::Array(element)) => {
                let mut rest = json;
                let mut items = Vec::new();
                while rest.len() > b"[]".len() {
                    rest = &rest[1..];
                    items.push(self.decode(take_value(&mut rest)?, *element)?);
                }
                Ok(items.into())
            }
            (_, Type::Text) if json.contains(&b'\\') => {
                checked_text(serde_json::from_slice::<String>(json).or_else(|_| damaged())?.as_bytes()).map(Value::from)
            }
            ([b'"', text @ .., b'"'], Type::Text) => {
                str::from_utf8(text).map_or_else(|_| damaged(), |text| Ok(text.into()))
            }
            ([b'"', text @ .., b'"'], Type::Bytea) => {
                BASE64_STANDARD.decode(text).map_or_else(|_| damaged(), |it| Ok(it.into()))
            }
            ([b'"', text @ .., b'"'] | text, _) => text::read(checked_text(text)?, of, self.context),
        }
    }
}
