// Reuses the short strings that records repeat, such as codes and names of kinds, which saves their allocations.

package millrace

// shortStringBits is the logarithm of the number of strings that one reader keeps.
const shortStringBits = 7

// goldenRatio is a multiplier that spreads the bits of a word.
const goldenRatio = 0x9e3779b97f4a7c15

// shortStrings has recent strings of up to eight plain bytes. None of those is zero, so a word identifies its string.
type shortStrings [1 << shortStringBits]struct {
	word uint64
	text string
}

// read reads a string whose content begins at start. It returns gaveUp if the string is long or not plain.
func (s *shortStrings) read(text []byte, start int) (content string, end int) {
	if start+wordBytes > cap(text) {
		return "", gaveUp
	}

	word := wordAt(text, start)
	length := firstMarked(markSpecial(word))
	if end = start + length; end >= len(text) || text[end] != '"' {
		return "", gaveUp
	}

	word &= 1<<uint(8*length) - 1
	entry := &s[word*goldenRatio>>(64-shortStringBits)]
	if entry.word != word {
		entry.word, entry.text = word, string(text[start:end])
	}
	return entry.text, end + 1
}

// readWhole is readString for a stream of strings.
func (s *shortStrings) readWhole(text []byte) string {
	if content, end := s.read(text, 1); end == len(text) && text[0] == '"' {
		return content
	}
	return readString(text)
}
