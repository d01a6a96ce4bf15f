//! The expected output of a story.
//!
//! A job that starts where the previous one ended continues in its folder. A job that starts from an older savepoint
//! begins a branch with its own folder, because the old folder also has the rows written since then. In each folder
//! every record occurs once and in order, without a gap. There is no gap between a branch and its parent either,
//! because a job that starts from a savepoint commits the savepoint's uncommitted rows. If the parent has rolled back and
//! committed since, those rows stay in its `.kept` files instead (decision 094).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::rows::sorted_rows;

/// Positions of the rows in a folder, for each part.
type Places = Vec<Vec<u64>>;

/// All output folders of a story.
pub struct Ledger {
    place: PathBuf,
    parts: u64,
    branches: Vec<Branch>,
}

struct Branch {
    folder: PathBuf,
    /// The branch that this branch continues.
    parent: Option<usize>,
}

impl Ledger {
    pub fn new(place: &Path, parts: u64) -> Self {
        Self { place: place.to_owned(), parts, branches: Vec::new() }
    }

    /// Returns the branch that is being written.
    pub fn current(&self) -> usize {
        self.branches.len().saturating_sub(1)
    }

    /// Returns the folder of the current branch.
    pub fn folder(&self) -> &Path {
        self.branches.last().map_or(&self.place, |branch| &branch.folder)
    }

    /// Begins a branch that continues `parent` from some earlier position.
    pub fn branch_off(&mut self, parent: Option<usize>) -> Result<()> {
        // Check now, because the folder can change later: another job may commit rows that were prepared in it.
        self.check_current()?;
        let folder = self.place.join(format!("rows-{}", self.branches.len() + 1));
        self.branches.push(Branch { folder, parent });
        Ok(())
    }

    /// Returns the number of rows of each part in the current branch.
    pub fn counts(&self) -> Result<Vec<usize>> {
        Ok(self.places(self.current())?.iter().map(Vec::len).collect())
    }

    /// Returns a position after all rows.
    pub fn end(&self) -> Result<u64> {
        let mut end = 0;
        for branch in 0..self.branches.len() {
            end = self.places(branch)?.iter().flatten().map(|place| place + 1).max().unwrap_or_default().max(end);
        }
        Ok(end)
    }

    /// Checks that the current branch has each record once and no gap.
    pub fn check_current(&self) -> Result<()> {
        for (part, places) in self.places(self.current())?.iter().enumerate() {
            for pair in places.windows(2) {
                let before = pair[0];
                let next = pair[1];
                ensure!(before != next, "{}: row {next} of part {part} is there twice", self.folder().display());
                ensure!(
                    before + 1 == next,
                    "{}: of part {part} the rows {} to {} are missing",
                    self.folder().display(),
                    before + 1,
                    next - 1
                );
            }
        }
        Ok(())
    }

    /// Checks that the current branch, with its ancestors, has exactly this many rows of each part.
    pub fn check_whole(&self, expected: impl Fn(u64) -> u64) -> Result<()> {
        self.check_current()?;
        let mut found = vec![BTreeSet::new(); self.parts as usize];
        let mut branch = Some(self.current());
        while let Some(which) = branch {
            found.iter_mut().zip(self.places(which)?).for_each(|(found, places)| found.extend(places));
            if which != self.current() {
                for number in self.kept_numbers(which)? {
                    found[(number % self.parts) as usize].insert(number / self.parts);
                }
            }
            branch = self.branches.get(which).and_then(|branch| branch.parent);
        }
        for (part, found) in (0..).zip(&found) {
            let end = expected(part);
            let missing: Vec<u64> = (0..end).filter(|place| !found.contains(place)).collect();
            if let (Some(first), Some(last)) = (missing.first(), missing.last()) {
                let count = missing.len();
                anyhow::bail!("{count} of {end} rows of part {part} are lost, between {first} and {last}");
            }
            ensure!(found.len() as u64 == end, "part {part} has {} rows, and its input {end}", found.len());
        }
        Ok(())
    }

    /// Returns the numbers of the records that a branch keeps hidden for savepoints.
    fn kept_numbers(&self, branch: usize) -> Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.branches[branch].folder).into_iter().flatten() {
            let path = entry?.path();
            if path.extension().is_some_and(|ending| ending == "kept") {
                for row in fs::read_to_string(&path)?.lines() {
                    numbers.push(row.split(',').next().unwrap_or_default().parse()?);
                }
            }
        }
        Ok(numbers)
    }

    /// Returns the positions of the rows in a branch, in order.
    fn places(&self, branch: usize) -> Result<Places> {
        let mut places = vec![Vec::new(); self.parts as usize];
        let folder = self.branches.get(branch).map(|branch| &branch.folder);
        // The first sink creates the folder.
        let Some(folder) = folder.filter(|folder| fs::exists(folder).unwrap_or_default()) else { return Ok(places) };
        for row in sorted_rows(folder)? {
            let numbers: Vec<u64> = row.split(',').map(str::parse).collect::<Result<_, _>>()?;
            ensure!(numbers.len() == 4, "{}: \"{row}\" is no row of tally", folder.display());
            let part = numbers[0] % self.parts;
            let place = numbers[0] / self.parts;
            // The state must have counted exactly what the source has read.
            ensure!(
                numbers[1] == place + 1,
                "{}: row {place} of part {part} was counted as number {}",
                folder.display(),
                numbers[1]
            );
            places[part as usize].push(place);
        }
        places.iter_mut().for_each(|places| places.sort_unstable());
        Ok(places)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// Returns a ledger whose branches have these rows of two parts, by their numbers.
    fn ledger(folder: &Path, branches: &[&[u64]]) -> Ledger {
        let mut ledger = Ledger::new(folder, 2);
        for (index, numbers) in branches.iter().enumerate() {
            ledger.branch_off(index.checked_sub(1)).unwrap();
            fs::create_dir(ledger.folder()).unwrap();
            let rows: String = numbers.iter().map(|number| format!("{number},{},1,1\n", number / 2 + 1)).collect();
            fs::write(ledger.folder().join("part"), rows).unwrap();
        }
        ledger
    }

    fn error(branches: &[&[u64]], end: u64) -> String {
        let folder = tempfile::tempdir().unwrap();
        ledger(folder.path(), branches).check_whole(|_| end).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_branch_goes_on_where_the_rows_before_it_end() {
        assert_eq!(error(&[&[0, 1, 2, 3]], 2), "");
        assert_eq!(error(&[&[0, 1, 2, 3], &[4, 5]], 3), "");
        // Rows that the first branch wrote after the savepoint are written again.
        assert_eq!(error(&[&[0, 1, 2, 3, 4], &[2, 3, 4, 5]], 3), "");
    }

    #[test]
    fn what_is_lost_or_doubled_is_named() {
        assert!(error(&[&[0, 1, 2], &[4, 5]], 3).contains("1 of 3 rows of part 1 are lost, between 1 and 1"));
        assert!(error(&[&[0, 1, 2, 3]], 3).contains("lost, between 2 and 2"));
        assert!(error(&[&[0, 1, 2, 3]], 1).contains("part 0 has 2 rows, and its input 1"));
        assert!(error(&[&[0, 1, 4, 3]], 3).contains("the rows 1 to 1 are missing"));
        assert!(error(&[&[0, 1, 1]], 1).contains("row 0 of part 1 is there twice"));
    }
}
