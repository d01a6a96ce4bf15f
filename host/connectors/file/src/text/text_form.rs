//! Detects the encoding and the line ends of a file from its beginning. Every reader of the file does this, so that all
//! agree.

use std::io::{self, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding};
use memchr::memchr3_iter;

/// Number of first bytes that determine the encoding.
pub const HEAD_BYTES: usize = 8 * 1024;

/// How far to search for the first line end, in bytes.
const SEARCHED_BYTES_MAX: usize = 1024 * 1024;

/// The mark that some programs write before UTF-8.
pub const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The encoding and line ends of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextForm {
    /// The encoding of the file, if it is not UTF-8.
    pub encoding: Option<&'static Encoding>,
    /// Where UTF-8 text begins: after a byte order mark.
    pub begin: u64,
    /// The byte that ends a line: `\n` for LF and CRLF, or `\r` for files from old Mac programs.
    pub line_end: u8,
    /// Whether the file ends within a byte order mark. Positions in its text are then not known yet.
    pub is_undecided: bool,
}

impl TextForm {
    /// Detects the encoding and the start of the text. A byte order mark takes precedence over the configured encoding.
    pub fn of_head(head: &[u8], configured: Option<&'static Encoding>) -> Self {
        let marked = Encoding::for_bom(head).map(|(encoding, _)| encoding);
        let encoding = marked.or(configured).filter(|found| *found != encoding_rs::UTF_8);
        let begin = if head.starts_with(BYTE_ORDER_MARK) { BYTE_ORDER_MARK.len() as u64 } else { 0 };
        let is_undecided = matches!(head, [0xff] | [0xfe] | [0xef] | [0xef, 0xbb]);
        Self { encoding, begin, line_end: b'\n', is_undecided }
    }

    /// Detects the line end of a text. With `quotes`, ignores line ends between quotes.
    pub fn find_line_end(&mut self, mut text: impl Read, quotes: bool) -> io::Result<()> {
        let mut chunk = vec![0; HEAD_BYTES];
        let mut quoted = false;
        let mut searched = 0;
        let mut last = 0;
        // The limit must not fall between the two bytes of a line end.
        while searched < SEARCHED_BYTES_MAX + usize::from(last == b'\r') {
            let wanted = (SEARCHED_BYTES_MAX - searched).clamp(1, HEAD_BYTES);
            let count = text.read(&mut chunk[..wanted])?;
            if count == 0 {
                break;
            }
            searched += count;
            last = chunk[count - 1];
            for at in memchr3_iter(b'\n', b'\r', b'"', &chunk[..count]) {
                match chunk[at] {
                    b'"' => quoted ^= quotes,
                    _ if quoted => {}
                    b'\r' => self.line_end = b'\r',
                    _ => {
                        self.line_end = b'\n';
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }
}

/// Converts text in another encoding to UTF-8, without its byte order mark. A malformed sequence becomes a byte that is
/// invalid in UTF-8, so that only its record fails.
pub struct Transcoder<R> {
    source: R,
    encoding: &'static Encoding,
    decoder: Decoder,
    bytes: Vec<u8>,
    /// `text[taken..]` is decoded but not yet taken.
    text: Vec<u8>,
    taken: usize,
    ended: bool,
}

impl<R: Read> Transcoder<R> {
    pub fn new(source: R, encoding: &'static Encoding) -> Self {
        let decoder = encoding.new_decoder_with_bom_removal();
        let bytes = vec![0; 8 * HEAD_BYTES];
        Self { source, encoding, decoder, bytes, text: Vec::new(), taken: 0, ended: false }
    }

    /// Decodes the next chunk.
    fn decode(&mut self) -> io::Result<()> {
        let count = self.source.read(&mut self.bytes)?;
        self.ended = count == 0;
        let mut rest = &self.bytes[..count];
        let mut written = 0;

        loop {
            let room = self.decoder.max_utf8_buffer_length_without_replacement(rest.len());
            self.text.resize(written + room.ok_or(io::ErrorKind::OutOfMemory)? + 1, 0);
            let (result, read, added) =
                self.decoder.decode_to_utf8_without_replacement(rest, &mut self.text[written..], self.ended);
            rest = &rest[read..];
            written += added;

            if !matches!(result, DecoderResult::Malformed(..)) {
                break;
            }
            // At the end only the beginning of a character is left, which a writer may still complete.
            if self.ended {
                let what = format!("it ends within a {} character", self.encoding.name());
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, what));
            }
            self.text[written] = 0xff;
            written += 1;
        }

        self.text.truncate(written);
        self.taken = 0;
        Ok(())
    }
}

impl<R: Read> Read for Transcoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.taken == self.text.len() && !self.ended {
            self.decode()?;
        }
        let count = buffer.len().min(self.text.len() - self.taken);
        buffer[..count].copy_from_slice(&self.text[self.taken..self.taken + count]);
        self.taken += count;
        Ok(count)
    }
}
