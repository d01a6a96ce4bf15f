//! Joins each left row with an index of the right side.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

use super::executor::{Consumer, Machine};
use crate::error::Result;
use crate::plan::{Index, Join, Plan};
use crate::syntax::ast::JoinKind;
use crate::values::value::Value;

fn hash(key: &[Value]) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

impl Index {
    fn row(&self, number: usize) -> &[Value] {
        &self.values[number * self.slots.len()..]
    }

    /// Returns the rows that may have a key. Null equals nothing.
    fn candidates(&self, key: &[Value]) -> impl Iterator<Item = usize> {
        let wanted = Some(hash(key)).filter(|_| !key.contains(&Value::Null));
        let from = &self.hashes[self.hashes.partition_point(|(hash, _)| Some(*hash) < wanted)..];
        from.iter().take_while(move |(hash, _)| Some(*hash) == wanted).map(|(_, number)| *number)
    }
}

impl<'a> Machine<'a> {
    fn index(&mut self, join: &Join, right: &Plan) -> Result<Rc<Index>> {
        if let Some(kept) = &*join.kept.borrow() {
            return Ok(Rc::clone(kept));
        }
        let mut index = Index { slots: self.used_outputs(right), ..Index::default() };
        self.run(right, &mut |machine| {
            index.hashes.push((hash(&machine.eval_all(&join.keys[1])?), index.hashes.len()));
            index.values.extend(machine.save(&index.slots));
            Ok(true)
        })?;
        index.hashes.sort_unstable();
        let index = Rc::new(index);
        if !join.is_lateral && right.free().is_empty() {
            join.kept.replace(Some(Rc::clone(&index)));
        }
        Ok(index)
    }

    pub fn join(&mut self, join: &Join, inputs: &[Plan], consumer: Consumer<'_, 'a>) -> Result<bool> {
        let mut index = if join.is_lateral { Rc::default() } else { self.index(join, &inputs[1])? };
        let mut is_matched = vec![false; if join.kind == JoinKind::Full { index.hashes.len() } else { 0 }];
        let wants_more = self.run(&inputs[0], &mut |machine| {
            if join.is_lateral {
                index = machine.index(join, &inputs[1])?;
            }
            let key = machine.eval_all(&join.keys[0])?;
            let mut needs_nulls = join.kind != JoinKind::Inner;
            for number in index.candidates(&key) {
                machine.load(&index.slots, index.row(number));
                if machine.eval_all(&join.keys[1])? == key && machine.all_hold(&join.conditions)? {
                    needs_nulls = false;
                    if let Some(flag) = is_matched.get_mut(number) {
                        *flag = true;
                    }
                    if !consumer(machine)? {
                        return Ok(false);
                    }
                }
            }
            Ok(!needs_nulls || machine.emit(&index.slots, &[], consumer)?)
        })?;
        if !wants_more || is_matched.is_empty() {
            return Ok(wants_more);
        }
        self.load(&self.used_outputs(&inputs[0]), &[]);
        let unmatched = (0..is_matched.len()).filter(|number| !is_matched[*number]);
        self.each(unmatched, |machine, number| machine.emit(&index.slots, index.row(number), consumer))
    }
}
