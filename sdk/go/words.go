// Searches text eight bytes at a time. Go's Wasm backend makes every iteration of a loop expensive.

package millrace

import (
	byteorder "encoding/binary"
	"math/bits"
	"unsafe"
)

const (
	wordBytes = 8
	// eachByte times a byte is a word that repeats the byte.
	eachByte = 0x0101010101010101
	// highBits marks all bytes of a word. The searches below mark the bytes that they find in this way.
	highBits = 0x80 * eachByte
	lowBits  = 0x7f * eachByte
	// lastByte makes a search that finds nothing stop at the end of its word.
	lastByte = 0x80 << 56
)

// wordAt returns eight bytes, with the first in the lowest bits. The caller has checked the text's capacity.
func wordAt(text []byte, at int) uint64 {
	if isInComponent {
		return *(*uint64)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(text)), at))
	}
	return byteorder.LittleEndian.Uint64(text[at : at+wordBytes])
}

func markEqual(word uint64, wanted byte) uint64 {
	difference := word ^ uint64(wanted)*eachByte
	return ^((difference&lowBits + lowBits) | difference) & highBits
}

// markBetween marks the ASCII characters from first to last.
func markBetween(word uint64, first, last byte) uint64 {
	low := word & lowBits
	return (low + uint64(0x80-first)*eachByte) &^ (low + uint64(0x7f-last)*eachByte) &^ word & highBits
}

// firstMarked returns the index of the first marked byte, or 8.
func firstMarked(marks uint64) int { return bits.TrailingZeros64(marks) >> 3 }

// markSpecial marks quotes, backslashes, control characters and bytes beyond ASCII. Only the first mark is reliable,
// because a subtraction borrows from the next byte.
func markSpecial(word uint64) uint64 {
	quotes, backslashes := word^'"'*eachByte, word^'\\'*eachByte
	return (word | (word - ' '*eachByte) | (quotes - eachByte) | (backslashes - eachByte)) & highBits
}

// plainEnd returns the position of the next special byte, or the length of the text.
func plainEnd(text []byte, at int) int {
	for ; at+wordBytes <= cap(text); at += wordBytes {
		if marks := markSpecial(wordAt(text, at)); marks != 0 || at+wordBytes >= len(text) {
			return min(at+firstMarked(marks), len(text))
		}
	}
	for at < len(text) && isPlainByte[text[at]] {
		at++
	}
	return at
}

var isPlainByte = func() (table [256]bool) {
	for c := ' '; c <= 0x7f; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// bytesOf returns the bytes of a string without copying them. They must not be changed.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// stringOf is the reverse of bytesOf.
func stringOf(text []byte) string { return unsafe.String(unsafe.SliceData(text), len(text)) }

// label is a field's name as JSON has it, with quotes and colon.
type label struct {
	text string
	// words has the first 16 bytes, and masks those that belong to the label.
	words, masks [2]uint64
	isASCII      bool
}

func labelOf(name string) label {
	l := label{text: `"` + name + `":`, isASCII: isPlainText(name)}
	for at := range min(len(l.text), 2*wordBytes) {
		shift := 8 * (at % wordBytes)
		l.words[at/wordBytes] |= uint64(l.text[at]) << shift
		l.masks[at/wordBytes] |= 0xff << shift
	}
	return l
}

func (l *label) isAt(text []byte, at int) bool {
	if len(l.text) <= 2*wordBytes && at+2*wordBytes <= len(text) {
		return (wordAt(text, at)&l.masks[0]^l.words[0])|(wordAt(text, at+wordBytes)&l.masks[1]^l.words[1]) == 0
	}
	end := at + len(l.text)
	return end <= len(text) && string(text[at:end]) == l.text
}

var powersOfTen = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

// digitsAt returns the value and the end of a run of digits. More than 19 digits may overflow.
func digitsAt(text []byte, at int) (value uint64, end int) {
	for at+wordBytes <= cap(text) {
		word := wordAt(text, at)
		count := min(firstMarked(markBetween(word, '0', '9')^highBits), len(text)-at)

		// The shift drops what follows the digits. Neighbours are then joined into numbers of two, four and eight digits.
		number := (word & (0x0f * eachByte)) << uint(8*(wordBytes-count))
		number = (number*10 + number>>8) & 0x00ff00ff00ff00ff
		number = (number*100 + number>>16) & 0x0000ffff0000ffff
		number = (number*10000 + number>>32) & 0xffffffff

		value = value*powersOfTen[count] + number
		at += count
		if count < wordBytes {
			return value, at
		}
	}
	for ; at < len(text) && text[at]-'0' <= 9; at++ {
		value = 10*value + uint64(text[at]-'0')
	}
	return value, at
}
