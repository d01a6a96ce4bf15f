// Passes a record from one function of a chain to the next, without JSON where a copy gives the same value.
//
// Each function gets a record of its own. For a type without references, Go's assignment does that. In edition 2027,
// filters, timestamp functions and key selectors must not change their record, and so need no copy. That edition
// also passes on values that cannot be serialized, and shares those of their parts that cannot be copied.

package millrace

import (
	"reflect"
	"unsafe"
)

// link is a function that the core calls only as a step of a chain. One of its fields is set.
type link[T any] struct {
	// observe is a filter or a timestamp function. It returns whether the record continues.
	observe func(c *chain, record T) bool
	// transform returns a map or a flat map that sends its results to the steps after this position.
	transform func(c *chain, at int) func(record T)
	// key appends a record's key.
	key func(out []byte, record T) []byte
}

// anyLink is a link of any type.
type anyLink interface {
	// receiver returns the function that sends a record's text to this link, which has this position.
	receiver(c *chain, at int) func(text []byte)
}

func (link[T]) receiver(c *chain, at int) func([]byte) {
	p := newPassage[T](c, at)
	if len(p.observers) > 0 || p.transform == nil {
		return p.receive
	}

	// Only one function gets the record, so the passage need not hold it.
	return func(text []byte) {
		c.at, p.text = at, text
		p.transform(p.read(text))
	}
}

// chained registers a function of the stream's records, and returns its number.
func (s Stream[T]) chained(l link[T]) int {
	isSerialized := l.key != nil || s.route != nil || s.plan.steps[s.step].Does["partition"] != nil
	if records := s.records(); records.passesAny && !isSerialized {
		// Only the core knows whether the records stay in one chain, so the passage checks their type.
		records.uses |= readAgain
	} else {
		records.demand(readAgain)
	}

	number := s.plan.register(nil)
	s.plan.functions.all[number].link = l
	s.plan.functions.all[number].sharing = newCheck(s.plan)
	return number
}

// producer writes and copies the results of a function.
type producer[T any] struct {
	write func([]byte, T) []byte
	// detach is that of a copier.
	detach func(unsafe.Pointer) bool
	// outlet is nil if a result consists of several values.
	outlet *outlet
}

func producerOf[T any](o *outlet) producer[T] {
	copies := &copier{root: copiedCodec[T](), outlet: o}
	return producer[T]{writerOf[T](o), copies.detach, o}
}

// copiedCodec returns the codec for copies of whole values. A type with a writer of its own, which may change a value,
// is copied only through its text.
func copiedCodec[T any]() *codec {
	c := *codecOf(reflect.TypeFor[T]())
	if _, hasWriter := any((*T)(nil)).(interface{ writer(*outlet) any }); hasWriter && isOurs(c.of) {
		c.form = generalForm
	}
	return &c
}

// passage is the steps of a chain that get the same record: any observers, and then a transformation, a key or nothing.
type passage[T any] struct {
	producer[T]
	chain *chain
	// first is the position of the first step.
	first     int
	observers []func(*chain, T) bool
	transform func(T)
	key       func([]byte, T) []byte
	// converted takes the record to a step of another type, if the application has converted its Stream.
	converted func([]byte)

	read   func([]byte) T
	clones copier
	// isShared is set if observers and the key selector get the references of the record itself.
	isShared bool
	// passesAny is set if a record need not be serializable, and isUnserializable if none of this type is.
	passesAny, isUnserializable bool
	// emitted is nil unless the records may have parts that cannot be copied.
	emitted *emissionCheck
	// record is the current record, and text its JSON or nil. clone is where it is copied for an observer.
	record, clone T
	text          []byte
}

func newPassage[T any](c *chain, first int) *passage[T] {
	parts := codecs{}
	root := parts.of(reflect.TypeFor[T]())
	p := &passage[T]{chain: c, first: first, read: readerOf[T](), clones: copier{root: root}}
	p.isShared = c.functions.allowsSharing(parts) && !root.isSelfContained && copiedCodec[T]().form != generalForm

	for at := first; at < len(c.steps); at++ {
		c.subjects[at] = p.subject
		switch l, isSameType := c.steps[at].link.(link[T]); {
		case !isSameType:
			p.converted = c.steps[at].link.receiver(c, at)
			return p
		case l.transform != nil:
			p.transform = l.transform(c, at)
			return p
		case l.key != nil:
			p.key = l.key
		default:
			p.observers = append(p.observers, l.observe)
		}
	}
	return p
}

// passageAfter returns the passage for the results of the function at a position.
func passageAfter[T any](c *chain, at int, results producer[T]) *passage[T] {
	p := newPassage[T](c, at+1)
	p.producer, c.hasRecords = results, true
	if o := results.outlet; o != nil && o.passesAny && o.has(readAgain) {
		p.acceptAny()
	}
	return p
}

// acceptAny leaves the validation of a record to the end of the chain.
func (p *passage[T]) acceptAny() {
	p.passesAny = true
	if flaw := p.outlet.flaw(); flaw != "" {
		p.isUnserializable = true
		p.write = func([]byte, T) []byte {
			panic(mistake(flaw + ". Such a value can only be passed to a map or filter that is its only reader, and has the same parallelism"))
		}
	}

	// Records that become keys are still normalised by their copy.
	if p.outlet.keepsSpelling() {
		copies := &copier{root: copiedCodec[T](), acceptsAny: true, sharesGeneral: p.isUnserializable}
		p.detach = copies.detach
	}
	p.clones.acceptsAny = true
	p.clones.sharesGeneral = p.isUnserializable

	if p.transform != nil && !p.clones.root.isFlat {
		p.emitted = &emissionCheck{check: p.chain.steps[p.first+len(p.observers)].sharing}
	}
}

// receive handles a record of the core.
func (p *passage[T]) receive(text []byte) {
	p.chain.at, p.text = p.first, text
	p.record = p.read(text)
	p.run()
}

// send handles a function's result, which that function may change afterwards.
func (p *passage[T]) send(record T) {
	c := p.chain
	if p.first == len(c.steps) {
		c.records = p.write(append(c.records, '\n'), record)
		c.addRows(1)
		return
	}

	p.record, p.text = record, nil
	needsCopy := !p.isShared || p.transform != nil || p.converted != nil
	if !needsCopy || p.detach(unsafe.Pointer(&p.record)) {
		p.run()
	} else if text := p.textForCopy(record); text != nil {
		p.receive(text)
	} else {
		p.record = record
		p.run()
	}
	c.at = p.first - 1
}

// textForCopy returns the JSON of a record, or nil if the record has none and may continue without a copy.
func (p *passage[T]) textForCopy(record T) []byte {
	if p.text != nil || p.isUnserializable {
		return p.text
	}
	if p.passesAny {
		defer func() { _ = recover() }()
	}
	return p.write(nil, record)
}

// sendAll is send for the results of a flat map.
func (p *passage[T]) sendAll(records []T) {
	c := p.chain
	if p.first < len(c.steps) {
		for _, record := range records {
			p.send(record)
		}
		return
	}

	out := c.records
	for _, record := range records {
		out = p.write(append(out, '\n'), record)
	}
	c.records = out
	c.addRows(len(records))
}

func (p *passage[T]) run() {
	c := p.chain
	c.at = p.first
	for _, observe := range p.observers {
		record := p.lend(p.text != nil && c.at == len(c.steps)-1)
		before := p.sample(record)
		isKept := observe(c, *record)
		if before != noFingerprint {
			p.checkUnchanged(record, before)
		}
		if !isKept {
			return
		}
		c.at++
	}

	if p.emitted != nil && p.emitted.isDue() {
		p.emitted.watch(p.record, func() { p.transform(p.record) })
		return
	}
	if p.transform != nil {
		p.transform(p.record)
		return
	}
	if p.converted != nil {
		p.converted(p.appendText(nil))
		return
	}

	if c.hasRecords {
		c.at = p.first - 1
		c.records = p.appendText(append(c.records, '\n'))
	}
	if p.key != nil {
		c.at = len(c.steps) - 1
		record := p.lend(true)
		before := p.sample(record)
		c.keys = append(p.key(c.keys, *record), ',')
		if before != noFingerprint {
			p.checkUnchanged(record, before)
		}
	}
	c.addRows(1)
}

// lend returns the record for an observer or the key selector.
func (p *passage[T]) lend(isLastUse bool) *T {
	needsClone := !p.clones.root.isSelfContained && !isLastUse
	if p.isShared {
		// A failed test shows the record as it was before the change.
		needsClone = p.chain.functions.isTest
	}
	if !needsClone {
		return &p.record
	}

	p.clone = p.record
	if p.clones.detach(unsafe.Pointer(&p.clone)) {
		return &p.clone
	}

	text := p.textForCopy(p.record)
	if text == nil {
		return &p.record
	}
	p.clone = p.read(text)
	return &p.clone
}

// sample returns the fingerprint of a lent record, if the current step is to be checked.
func (p *passage[T]) sample(lent *T) fingerprint {
	if p.isShared && p.chain.steps[p.chain.at].sharing.isDue() {
		return fingerprintOf(lent)
	}
	return noFingerprint
}

func (p *passage[T]) checkUnchanged(lent *T, before fingerprint) {
	if before.differsFrom(fingerprintOf(lent)) {
		p.chain.steps[p.chain.at].sharing.report("a filter, timestamp function or key selector must not change its record; change it in a map instead")
	}
}

func (p *passage[T]) appendText(out []byte) []byte {
	if p.text != nil {
		return append(out, p.text...)
	}
	return p.write(out, p.record)
}

// subject returns nil if the function that failed has left its record in a form that cannot be written.
func (p *passage[T]) subject() []byte {
	defer func() { _ = recover() }()
	return p.appendText(nil)
}
