// Holds the keys and decoded states of a keyed operator between calls.

package millrace

import (
	"slices"
	"unsafe"
)

const keysPerPage = 256

// cachedKey is a key and its state. The core limits how many an operator keeps, but they may fill most of the heap.
type cachedKey[K, S any] struct {
	key K
	// texts is the key's JSON, followed by the form in which requests about named states give it.
	texts string
	// stored takes the place of state if only JSON can copy the state, or if it has not been read yet.
	state  *S
	stored string
	// checked describes the state after the key's last event, if that event was checked.
	checked   fingerprint
	textBytes int32
	// uncountedBytes is as of when the state was last read or saved.
	uncountedBytes    int32
	isUsed, isWritten bool
}

func (k *cachedKey[K, S]) text() []byte { return bytesOf(k.texts[:k.textBytes]) }

func (k *cachedKey[K, S]) inRequests() []byte { return bytesOf(k.texts[k.textBytes:]) }

// keyCache has an operator's keys, at the positions by which the core refers to them.
type keyCache[K, S any] struct {
	// pages hold the keys, because a single array would leave ever larger holes in memory as it grows.
	pages  []*[keysPerPage]cachedKey[K, S]
	length int
	// used has the positions of the used keys that outlast their call, so that a flush need not visit the others.
	used           []int
	uncountedBytes int
}

func (c *keyCache[K, S]) at(place int) *cachedKey[K, S] {
	return &c.pages[uint(place)/keysPerPage][uint(place)%keysPerPage]
}

// add appends an empty entry.
func (c *keyCache[K, S]) add() *cachedKey[K, S] {
	if c.length == len(c.pages)*keysPerPage {
		c.pages = append(c.pages, new([keysPerPage]cachedKey[K, S]))
	}
	c.length++
	return c.at(c.length - 1)
}

func (c *keyCache[K, S]) measure(key *cachedKey[K, S], states *codec, jsonBytes int) {
	entryBytes := int(unsafe.Sizeof(*key))
	uncounted := states.uncountedBytes(unsafe.Pointer(key.state), entryBytes, int(key.textBytes)+jsonBytes)
	c.uncountedBytes += uncounted - int(key.uncountedBytes)
	key.uncountedBytes = int32(uncounted)
}

// takeUnsaved returns the positions from first on that may have changes. All keys from the position kept on may.
func (c *keyCache[K, S]) takeUnsaved(first, kept int) (places []int) {
	if first < kept {
		slices.Sort(c.used)
		start, _ := slices.BinarySearch(c.used, first)
		places = slices.Clone(c.used[start:])
		c.used = c.used[:start]
	}
	for place := kept; place < c.length; place++ {
		places = append(places, place)
	}
	return places
}

func (c *keyCache[K, S]) shorten(length int) {
	for ; c.length > length; c.length-- {
		key := c.at(c.length - 1)
		c.uncountedBytes -= int(key.uncountedBytes)
		*key = cachedKey[K, S]{}
	}
	if length == 0 {
		c.used = c.used[:0]
	}
}
