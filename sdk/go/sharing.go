// Finds the mistakes with shared objects that edition 2027 makes possible. They fail a test. A cluster checks only a
// sample and only warns, so that no result depends on a record's position.

package millrace

import (
	"fmt"
	"os"
	"reflect"
)

const (
	// sampledChecksMax is how often an instance on a cluster runs each check.
	sampledChecksMax = 100
	// trackedObjectsMax is the number of objects after which a check forgets those that it has seen.
	trackedObjectsMax = 1 << 14
)

// check is one kind of check for one function.
type check struct {
	functions *registry
	// added is where the builder has added the function.
	added     stack
	samples   int
	hasWarned bool
}

func newCheck(p *plan) *check { return &check{functions: p.functions, added: callers()} }

// isDue reports whether to check this time.
func (c *check) isDue() bool {
	if c.functions.edition < edition2027 {
		return false
	}
	c.samples++
	return c.functions.isTest || c.samples <= sampledChecksMax
}

// report fails a test, and warns on a cluster.
func (c *check) report(problem string) {
	if c.functions.isTest {
		panic(mistake(problem))
	}
	c.warn(problem)
}

func (c *check) warn(problem string) {
	if !c.hasWarned {
		c.hasWarned = true
		fmt.Fprintln(os.Stderr, "warning: "+problem+c.added.asStep())
	}
}

// emissionCheck finds an object that a map changes, and then gets again in another record.
type emissionCheck struct {
	*check
	// changed has the objects as the map has left them.
	changed map[object]fingerprint
}

// watch runs the map that gets a record, and the steps after it.
func (c *emissionCheck) watch(record any, run func()) {
	before := objectsIn(record)
	for found, content := range before {
		if c.changed[found] == content {
			c.report(fmt.Sprintf("an object of the type %v is shared with an earlier record, in which this step or a later one changed it. "+
				"Millrace cannot copy a value that is not serializable, so copy it before you emit it again", found.of))
		}
	}

	run()

	if c.changed == nil || len(c.changed) > trackedObjectsMax {
		c.changed = map[object]fingerprint{}
	}
	for found, content := range objectsIn(record) {
		if content.differsFrom(before[found]) {
			c.changed[found] = content
		}
	}
}

// stateCheck finds an object that is changed although the states of two keys or windows refer to it.
type stateCheck struct {
	*check
	seen map[object]sighting
}

// sighting describes an object as it was last seen in a state.
type sighting struct {
	owner    any
	content  fingerprint
	isShared bool
}

// inspect takes a state as a function has left it, before it is copied. The owner identifies its key or window.
func (c *stateCheck) inspect(owner, state any) {
	if c.seen == nil || len(c.seen) > trackedObjectsMax {
		c.seen = map[object]sighting{}
	}

	for found, content := range objectsIn(state) {
		last, isKnown := c.seen[found]
		isShared := isKnown && (last.isShared || last.owner != owner)
		c.seen[found] = sighting{owner, content, isShared}
		if !isShared || content == last.content {
			continue
		}

		problem := fmt.Sprintf("two keys or windows may affect each other, because they share an object of the type %v, which was changed; "+
			"copy a shared default, as maps.Clone does, before you put it into a state", found.of)
		if mayBeBuffer(found.of) {
			c.warn(problem)
		} else {
			c.report(problem)
		}
	}
}

// mayBeBuffer reports whether objects of a type are often overwritten and reused. That is harmless, because the state
// gets a copy, but it looks the same as a changed default.
func mayBeBuffer(t reflect.Type) bool {
	kind := pointee(t).Kind()
	return kind != reflect.Map && kind != reflect.Struct
}
