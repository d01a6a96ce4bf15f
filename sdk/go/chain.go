// Runs several functions in one call, and collects what leaves the last. sdk/core/PROTOCOL.md describes the calls.

package millrace

import (
	"fmt"
	"math"
	"slices"
)

// keptColumnBytesMax is the size of the largest buffer that a chain keeps for its next call.
const keptColumnBytesMax = 1 << 20

// beforeChain is the position of the function whose output enters a chain.
const beforeChain = -1

// chainCall is the core's input to a chain, or to an operator that starts one.
type chainCall struct {
	steps, save, keep, watermark, states, keys []byte
	checks                                     bool
	cache                                      int
	now                                        int64
	// inputs are the records, events or windows.
	inputs items
}

func readChainCall(input []byte) (call chainCall) {
	for fields := fieldsOf(input); fields.hasNext(); {
		switch string(fields.next()) {
		case `"steps"`:
			call.steps = fields.next()
		case `"checks"`:
			call.checks = string(fields.next()) == "true"
		case `"cache"`:
			call.cache = readInt(fields.next())
		case `"save"`:
			call.save = fields.next()
		case `"keep"`:
			call.keep = fields.next()
		case `"watermark"`:
			call.watermark = fields.next()
		case `"now"`:
			call.now = readInt64(fields.next())
		case `"states"`:
			call.states = fields.next()
		case `"keys"`:
			call.keys = fields.next()
		case `"records"`, `"events"`, `"windows"`:
			// This field is the last, so there is no need to search for its end.
			fields.enter()
			call.inputs = fields
			return call
		default:
			fields.next()
		}
	}
	panic(fmt.Errorf("expected records, events or windows, but got %.100s", input))
}

// chain is one list of steps, and the reply of its current call.
type chain struct {
	functions *registry
	steps     []registered
	// hasRecords is false if the core already has the records that leave the chain.
	hasRecords bool

	// at is the position of the running step, and input the index of the record, event or window being handled.
	at, input int
	// subjects returns the current record of each step, for a failure.
	subjects []func() []byte
	// time is the current record's timestamp, if it is not that of the input.
	time, latest       int64
	hasTime, hasLatest bool

	// The columns of the reply, with a comma after each item.
	from, times, keys []byte
	// records has a line feed before each record. It follows the reply's object, so that the core need not parse it.
	records []byte
	// out is the previous reply, whose memory a component reuses.
	out []byte
	// untimed counts the records since the last that has an item in times.
	untimed int
	// uncountedBytes is what the core has to add to the size of the operator's cache.
	uncountedBytes int
	// handled is the number of events after which the call has ended early, or 0.
	handled int
}

func newChain(functions *registry, steps []byte) *chain {
	c := &chain{functions: functions}
	for list := itemsOf(steps); list.enter(); list.leave() {
		_, number := list.next(), readInt(list.next())
		c.steps = append(c.steps, functions.all[number])
	}
	c.subjects = make([]func() []byte, len(c.steps))
	return c
}

func emptied(column []byte) []byte {
	if cap(column) > keptColumnBytesMax {
		return nil
	}
	return column[:0]
}

func (c *chain) begin(checks bool) {
	c.functions.isTest = checks
	c.from, c.records, c.times, c.keys = emptied(c.from), emptied(c.records), emptied(c.times), emptied(c.keys)
	c.at, c.input, c.untimed, c.handled = beforeChain, -1, 0, 0
	c.latest, c.hasTime, c.hasLatest = math.MinInt64, false, false
}

func (c *chain) assignTime(ms int64) {
	c.time, c.hasTime = ms, true
	c.latest, c.hasLatest = max(c.latest, ms), true
}

// addRows notes the input and the timestamp of records that leave the chain.
func (c *chain) addRows(count int) {
	if count == 1 && !c.hasTime {
		c.from = append(writeInt(c.from, c.input), ',')
		c.untimed++
		return
	}

	c.from = appendRepeated(c.from, int64(c.input), count)
	if !c.hasTime {
		c.untimed += count
		return
	}

	for ; c.untimed > 0; c.untimed-- {
		c.times = append(c.times, "null,"...)
	}
	c.times = appendRepeated(c.times, c.time, count)
}

func appendRepeated(column []byte, number int64, count int) []byte {
	start := len(column)
	column = append(writeInt64(column, number), ',')

	end := start + count*(len(column)-start)
	for len(column) < end {
		column = append(column, column[start:]...)
	}
	return column[:end]
}

// column is a list in a reply, with a comma after each item.
type column struct {
	name  string
	items []byte
}

func (c *chain) reply(more ...column) []byte {
	columns := slices.Concat([]column{{"from", c.from}, {"times", c.times}, {"keys", c.keys}}, more)
	size := len(`{"latest":-9223372036854775808,"namedBytes":4294967295,"handled":1024}`) + len(c.records)
	for _, column := range columns {
		size += len(`"":[],`) + len(column.name) + len(column.items)
	}

	out := append(slices.Grow(c.out, size), '{')
	for _, column := range columns {
		if len(column.items) > 0 {
			out = append(out, `"`+column.name+`":[`...)
			out = append(closeItems(append(out, column.items...), ']'), ',')
		}
	}
	if c.uncountedBytes > 0 {
		out = append(writeInt(append(out, `"namedBytes":`...), c.uncountedBytes), ',')
	}
	if c.handled > 0 {
		out = append(writeInt(append(out, `"handled":`...), c.handled), ',')
	}
	if c.hasLatest {
		out = writeInt64(append(out, `"latest":`...), c.latest)
	}
	out = append(closeItems(out, '}'), c.records...)

	if isInComponent {
		c.out = emptied(out)
	}
	return out
}

// blame has to be deferred. It fails the call if a step has panicked, even if an earlier function recovers.
func (c *chain) blame() {
	if c.at == beforeChain {
		return
	}
	cause := recover()
	if cause == nil {
		// The goroutine is exiting, as after t.Fatal in a test.
		return
	}

	if c.functions.failed == nil {
		described := failure(cause, c.steps[c.at].added, &subject{"record", c.subjects[c.at]()})
		c.functions.failed = fmt.Errorf("@%d %w", c.at, described)
	}
	c.at = beforeChain
	panic(cause)
}

// chainFunction returns the function that runs the chains which no operator starts.
func chainFunction(functions *registry) function {
	type prepared struct {
		*chain
		receive func(text []byte)
	}
	// The plan limits the number of distinct lists.
	bySteps := map[string]prepared{}

	return func(input []byte) []byte {
		call := readChainCall(input)
		c, isKnown := bySteps[string(call.steps)]
		if !isKnown {
			c.chain = newChain(functions, call.steps)
			c.receive = c.steps[0].link.receiver(c.chain, 0)
			bySteps[string(call.steps)] = c
		}

		c.begin(call.checks)
		defer c.blame()
		for record := call.inputs.next(); record != nil; record = call.inputs.next() {
			c.input++
			c.receive(record)
		}
		c.at = beforeChain
		return c.reply()
	}
}
