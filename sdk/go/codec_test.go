// Compares the codecs with encoding/json and the inspection, on random types and values.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// trial is a random type at a random outlet. Its codec serves several values, as it does in an application.
type trial struct {
	chance
	codec  *codec
	outlet *outlet
	fail   func(format string, values ...any)
}

// forRandomValues fails unless check reports for most values that the codec has handled them.
func forRandomValues(t *testing.T, check func(trial, reflect.Value) (isHandled bool)) {
	const valuesPerType = 4
	seeds := 1500
	if os.Getenv("MILLRACE_ACCEPTANCE") != "" {
		seeds *= 30
	}

	handled := 0
	for seed := range seeds {
		c := chance{rand.New(rand.NewPCG(uint64(seed), 0)), map[reflect.Type]reflect.Value{}}
		of := c.anyType(3)
		o := &outlet{of: of, isExact: c.IntN(3) > 0, uses: pick(c, 0, readAgain, readAgain, readAgain|asKey, readAgain|behindPointer)}
		current := trial{c, codecOf(of), o, func(format string, values ...any) {
			t.Fatalf("seed %d, %v, exact %v, uses %b: %s", seed, of, o.isExact, o.uses, fmt.Sprintf(format, values...))
		}}

		for range valuesPerType {
			clear(c.references)
			if check(current, c.value(of, 5)) {
				handled++
			}
		}
	}
	if handled < seeds*valuesPerType/2 {
		t.Errorf("the codecs handled only %d values", handled)
	}
}

func attempt(f func()) (problem any) {
	defer func() { problem = recover() }()
	f()
	return nil
}

func addressOf(v reflect.Value) unsafe.Pointer { return v.Addr().UnsafePointer() }

// isSame also tells -0 from 0.
func isSame(one, other reflect.Value) bool {
	oneText, _ := marshalValue(one)
	otherText, _ := marshalValue(other)
	return reflect.DeepEqual(one.Interface(), other.Interface()) && bytes.Equal(oneText, otherText)
}

func TestACodecWritesTheSameBytesAndErrors(t *testing.T) {
	forRandomValues(t, func(c trial, v reflect.Value) bool {
		w := writer{c.outlet, encoder{root: c.codec}}
		var found, expected []byte
		foundProblem := attempt(func() { found = w.write([]byte("[1,"), addressOf(v)) })
		expectedProblem := attempt(func() { expected = c.outlet.write([]byte("[1,"), v) })

		// Which entry of a map is refused first is random.
		isRandom := foundProblem != nil && expectedProblem != nil && strings.Contains(fmt.Sprintf("%#v", v), "map[")
		if !bytes.Equal(found, expected) || foundProblem != expectedProblem && !isRandom {
			c.fail("got %s (%v), expected %s (%v)", found, foundProblem, expected, expectedProblem)
		}
		return w.encode(nil, addressOf(v), true) != nil && !w.isDoubtful
	})
}

func (c trial) compareReading(text []byte) (isHandled bool) {
	if trimmed := bytes.TrimSpace(text); json.Valid(text) {
		if length := valueLength(slices.Concat(trimmed, []byte(pick(c.chance, "", "]", `,"]",{},1234`)))); length != len(trimmed) {
			c.fail("%s is cut after %d bytes", trimmed, length)
		}
	}

	found, expected := reflect.New(c.codec.of).Elem(), reflect.New(c.codec.of).Elem()
	if !c.codec.decode(text, addressOf(found)) {
		found.SetZero()
		_ = attempt(func() { isHandled = new(supplementReader).decode(c.codec, text, addressOf(found)) })
		if !isHandled {
			return false
		}
	}

	// A damaged tag in a field that the type lacks does no harm.
	problem := attempt(func() { unmarshal(text, expected) })
	if _, isRefused := problem.(mistake); isRefused || problem == nil && !isSame(found, expected) {
		c.fail("%s is read as %#v, expected %#v (%v)", text, found, expected, problem)
	}
	return true
}

func TestACodecReadsTheSameValuesAndAcceptsNothingElse(t *testing.T) {
	forRandomValues(t, func(c trial, v reflect.Value) bool {
		var text []byte
		if c.codec.form == generalForm || attempt(func() { text = c.outlet.write(nil, v) }) != nil {
			return false
		}

		for range 6 {
			c.compareReading(c.damaged(text))
		}
		if ofOtherType, err := marshalValue(c.value(c.anyType(2), 3)); err == nil {
			c.compareReading(escaped(ofOtherType))
		}
		return c.compareReading(text)
	})
}

func (c trial) compareCopy(copies copier, original, expected reflect.Value) (isHandled bool) {
	copied := reflect.New(c.codec.of).Elem()
	copied.Set(original)
	if !copies.detach(addressOf(copied)) {
		return false
	}

	if !isSame(copied, expected) {
		c.fail("the copy is %#v, expected %#v", copied, expected)
	}
	if overlapping(slices.Concat(referencesIn(original, false), referencesIn(copied, false))) != nil {
		c.fail("%#v has aliases, or shares memory with its copy", original)
	}
	return true
}

func TestACopyIsWhatWritingAndReadingGive(t *testing.T) {
	forRandomValues(t, func(c trial, v reflect.Value) bool {
		c.outlet.uses |= readAgain
		checked := copier{root: c.codec, outlet: c.outlet}

		back := reflect.New(v.Type()).Elem()
		if problem := attempt(func() { unmarshal(c.outlet.write(nil, v), back) }); problem != nil {
			if checked.detach(addressOf(v)) {
				c.fail("%#v is copied, but should be refused: %v", v, problem)
			}
			return false
		}

		c.compareCopy(copier{root: c.codec}, back, back)
		return c.compareCopy(checked, v, back)
	})
}

func TestAnOrdinaryRecordIsWrittenWithoutAllocations(t *testing.T) {
	type order struct {
		At     time.Time
		Note   *string `json:",omitempty"`
		Items  []struct{ Price float64 }
		Labels map[string]string
	}
	const text = `{"At":"2024-05-01T08:00:00Z","Items":[{"Price":2.5}],"Labels":{"a":"ä","b":"\n"}}`

	value, write := readerOf[order]()([]byte(text)), writerOf[order](&outlet{isExact: true, uses: readAgain})
	var out []byte
	if count := testing.AllocsPerRun(3, func() { out = write(out[:0], value) }); count > 0 || string(out) != text {
		t.Errorf("%s took %v allocations", out, count)
	}
}

func TestACycleIsRefused(t *testing.T) {
	cycle := &tree{}
	cycle.Left = cycle
	if problem := attempt(func() { writerOf[*tree](&outlet{})(nil, cycle) }); !strings.Contains(fmt.Sprint(problem), "cycle") {
		t.Errorf("got %v", problem)
	}
}

func TestAStateOfSmallMapsCountsForMoreThanItsJSON(t *testing.T) {
	const text = `[{"a":1},{"b":2}]`
	state := readerOf[[]map[string]int]()([]byte(text))
	if more := codecOf(reflect.TypeOf(state)).uncountedBytes(unsafe.Pointer(&state), 0, len(text)); more < len(text) {
		t.Errorf("it counts for only %d more bytes", more)
	}
}

func TestEachGroupOfFourDigitsIsWrittenAndRead(t *testing.T) {
	for group := range int64(1e4) {
		for _, number := range []int64{group, group * 10001, group*1e4 + 9999} {
			if text := writeInt64(nil, number); string(text) != fmt.Sprint(number) || readInt64(text) != number {
				t.Fatalf("%d is written as %s, and read as %d", number, text, readInt64(text))
			}
		}
	}
}
