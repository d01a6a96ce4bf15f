//! The part of a guest's output that an error quotes. Go and JavaScript explain a failure first, and Python last.

const HEAD_BYTES: usize = 600;
const TAIL_BYTES: usize = 1000;

#[derive(Default)]
pub(crate) struct Excerpt {
    head: Vec<u8>,
    tail: Vec<u8>,
    total_bytes: usize,
}

impl Excerpt {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.total_bytes += bytes.len();
        let (head, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES - self.head.len()));
        self.head.extend_from_slice(head);

        self.tail.extend_from_slice(&rest[rest.len().saturating_sub(TAIL_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(TAIL_BYTES));
    }

    /// Returns the lines to append to an error, or nothing if the output is blank.
    pub(crate) fn quoted(&self, stream: &str) -> String {
        let is_whole = self.total_bytes == self.head.len() + self.tail.len();
        let gap = if is_whole { "" } else { "…\n…" };

        match String::from_utf8_lossy(&[&self.head, gap.as_bytes(), &self.tail].concat()).trim() {
            "" => String::new(),
            text => format!("\n{stream}: {text}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quoted(text: &str, piece_bytes: usize) -> String {
        let mut excerpt = Excerpt::default();
        text.as_bytes().chunks(piece_bytes).for_each(|piece| excerpt.push(piece));
        excerpt.quoted("stderr")
    }

    #[test]
    fn long_output_keeps_its_beginning_and_its_end() {
        let short = format!("a{}", "é".repeat(HEAD_BYTES));
        let long = format!("first{}last\n", "-".repeat(10_000));

        for piece_bytes in [1, 700, 20_000] {
            assert_eq!(quoted(" \n", piece_bytes), "");
            assert_eq!(quoted(&short, piece_bytes), format!("\nstderr: {short}"));

            let found = quoted(&long, piece_bytes);
            assert!(found.len() < 2000);
            assert_eq!(found.replace('-', ""), "\nstderr: first…\n…last");
        }
    }
}
