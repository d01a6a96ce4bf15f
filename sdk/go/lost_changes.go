// Warns about a function that changes a value of a named state without storing it again.

package millrace

import (
	"fmt"
	"slices"
)

// watchedValuesMax is the number of values that are watched during one event.
const watchedValuesMax = 32

// changeCheck watches the values that a function has read from one named state, or written to it.
type changeCheck struct {
	*check
	name    string
	watched []watchedValue
}

type watchedValue struct {
	// entry is the JSON of the value's key; empty in a list.
	entry   string
	stored  fingerprint
	current func() fingerprint
}

func (c *changeCheck) canWatch() bool {
	return !c.hasWarned && len(c.watched) < watchedValuesMax && c.isDue()
}

func (c *changeCheck) watchValue(entry []byte, value any) {
	current := func() fingerprint { return fingerprintOf(value) }
	c.watched = append(c.watched, watchedValue{string(entry), current(), current})
}

// watchList ignores the order of the elements, because functions often sort a list in order to read it.
func watchList[V any](c *changeCheck, list []V) {
	if len(list) == 0 || len(list) > fingerprintPartsMax || !c.canWatch() {
		return
	}

	current := func() (sum fingerprint) {
		for _, element := range list {
			sum += fingerprintOf(element)
		}
		return sum
	}
	c.watched = append(c.watched, watchedValue{"", current(), current})
}

// forgetEntry stops watching the values of an entry that has been replaced or deleted.
func (c *changeCheck) forgetEntry(entry []byte) {
	if len(c.watched) > 0 {
		c.watched = slices.DeleteFunc(c.watched, func(w watchedValue) bool { return w.entry == string(entry) })
	}
}

// forgetValue stops watching a value that has been stored, perhaps under another key.
func (c *changeCheck) forgetValue(value any) {
	stored := fingerprintOf(value)
	c.watched = slices.DeleteFunc(c.watched, func(w watchedValue) bool { return w.current() == stored })
}

// endEvent warns if a watched value has changed.
func (c *changeCheck) endEvent() {
	for _, w := range c.watched {
		if !w.stored.differsFrom(w.current()) {
			continue
		}

		remedy := "Put"
		if w.entry == "" {
			remedy = "Clear and Append"
		}
		c.warn(fmt.Sprintf("a change to a value of the state %q is lost, because the value is a copy; call %s to store it", c.name, remedy))
	}
	c.watched = nil
}
