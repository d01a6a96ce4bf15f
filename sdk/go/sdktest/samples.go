// Seeded random values, and a text for each value that shows every difference.

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"
)

// These are loaded before main runs, as users do it.
var (
	berlin  = must(time.LoadLocation("Europe/Berlin"))
	newYork = must(time.LoadLocation("America/New_York"))
)

// event is the input of all programs.
type event struct {
	User, Text string
	Status     int
	ID         uint64
	Amount     float64
	At         time.Time
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomText(r *rand.Rand) (text string) {
	for range r.IntN(5) {
		text += pick(r, "to", "be", " ", " ", "\"", "\\", "\n", "\x00", "ß", "😀", "\u2028", "\ufffd", "\ufdd0", "<&>", "]},", "{\"\ufdd0\":")
	}
	return text
}

func randomEvent(r *rand.Rand) event {
	return event{
		User: pick(r, "ann", "bob", "zoë", ""), Text: randomText(r), Status: pick(r, 200, 404, 500, -1),
		ID:     pick(r, r.Uint64(), r.Uint64(), 1<<53+r.Uint64N(3), math.MaxUint64-r.Uint64N(2)),
		Amount: float64(r.IntN(100_000)) / 100,
		// The days around the beginning of summer time in Europe.
		At: time.Date(2024, 3, 29, 0, 0, 0, r.IntN(4*24*int(time.Hour)), time.UTC),
	}
}

type origin struct {
	Address netip.Addr
	Since   *time.Time `json:"since,omitempty"`
}

type (
	// Extra has no JSON while it is zero.
	Extra struct {
		Weight float64    `json:",omitempty"`
		Point  [2]float32 `json:",omitzero"`
	}
	stamp        struct{ time.Time }
	wrappedStamp struct{ stamp }
)

// sample has a field for each kind of value.
type sample struct {
	origin
	*Extra
	Text     string
	Signed   int64 `json:"signed,string"`
	Unsigned uint64
	Float    float64
	Small    float32
	Big      *big.Int
	Bytes    []byte
	Digest   [4]byte
	Tags     []string       `json:"tags,omitempty"`
	Counts   map[int8]int64 `json:",omitempty"`
	Times    map[string][]time.Time
	Loose    any
	Raw      json.RawMessage
	Pointed  *json.RawMessage
	Number   json.Number
	Stamp    wrappedStamp
	IP       net.IP
	Precise  *big.Float
	Next     *sample
}

func randomTime(r *rand.Rand) time.Time {
	// Before 1893, the offsets of both cities had seconds.
	at := time.Unix(r.Int64N(8e9)-4e9, r.Int64N(1e9))
	return at.In(pick(r, time.UTC, berlin, newYork, time.FixedZone("CET", 3600), time.FixedZone("odd", -3723), time.FixedZone("", 0), time.FixedZone("", 7200)))
}

func randomAny(r *rand.Rand, depth int) any {
	if depth > 0 && r.IntN(2) == 0 {
		inner := randomAny(r, depth-1)
		return pick[any](r, []any{inner, nil}, map[string]any{randomText(r): inner}, map[string]any{"\ufdd0": inner}, map[string]any{"\ufdd0": []any{"go", inner}})
	}
	return pick[any](r, nil, true, r.NormFloat64(), randomText(r), []any{}, map[string]any{})
}

func randomRaw(r *rand.Rand) json.RawMessage {
	return json.RawMessage(pick(r, `{"a":[1.0]}`, "null", `"a b"`, " {\"a\": 1}\n"))
}

func randomSample(r *rand.Rand) *sample {
	since, raw, minusZero := randomTime(r), randomRaw(r), math.Copysign(0, -1)
	s := &sample{
		origin: origin{pick(r, netip.Addr{}, netip.MustParseAddr("2001:db8::1")), pick(r, nil, &since)},
		Text:   randomText(r), Signed: int64(r.Uint64()), Unsigned: r.Uint64(), Small: r.Float32(),
		Float: pick(r, math.Ldexp(r.Float64(), r.IntN(2000)-1000), minusZero, math.MaxFloat64, 1e21),
		Big:   pick(r, nil, new(big.Int).Lsh(big.NewInt(int64(r.Uint64())), r.UintN(300))),
		Bytes: pick(r, nil, []byte{}, []byte{0xff, 0, byte(r.Uint32())}), Digest: [4]byte{1: byte(r.Uint32())},
		Tags:   pick(r, nil, []string{}, []string{randomText(r)}),
		Counts: pick(r, nil, map[int8]int64{}, map[int8]int64{-128: math.MinInt64, 7: 1}),
		Times:  map[string][]time.Time{randomText(r): {randomTime(r), {}}, "\ufdd0": {randomTime(r)}},
		Loose:  randomAny(r, 3), Raw: pick(r, nil, randomRaw(r)),
		Pointed: pick(r, nil, &raw), Number: pick[json.Number](r, "", "1.10"), Stamp: wrappedStamp{stamp{randomTime(r)}},
		Extra:   pick(r, nil, &Extra{}, &Extra{Weight: 1}, &Extra{minusZero, [2]float32{0, float32(minusZero)}}),
		IP:      pick(r, nil, net.IP{}, net.IP{10, 0, 0, 1}, net.IPv4(10, 0, 0, 1)),
		Precise: pick(r, nil, big.NewFloat(0.1), new(big.Float).SetPrec(200).SetRat(big.NewRat(1, 3))),
	}
	if r.IntN(4) == 0 {
		s.Next = randomSample(r)
	}
	return s
}

func (e event) random() *rand.Rand { return rand.New(rand.NewPCG(e.ID, uint64(e.At.UnixNano()))) }

func show(values ...any) string { return shown(reflect.ValueOf(values)) }

func shown(v reflect.Value) string {
	kind := v.Kind()
	if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map}, kind) && v.IsNil() {
		return "nil"
	}
	if v.CanInterface() && kind != reflect.Interface {
		switch value := v.Interface().(type) {
		case time.Time:
			// A zone that has become a mere offset shows half a year later.
			return fmt.Sprint(value.Unix(), value, value.Location(), value.AddDate(0, 6, 0))
		case *big.Float:
			return fmt.Sprint(value.Prec(), value.Text('p', 0))
		case *big.Int, *big.Rat, netip.Addr:
			return fmt.Sprint(value)
		}
	}
	var parts []string
	switch kind {
	case reflect.Pointer, reflect.Interface:
		return fmt.Sprintf("%v(%s)", v.Elem().Kind(), shown(v.Elem()))
	case reflect.Struct:
		for at := range v.NumField() {
			parts = append(parts, shown(v.Field(at)))
		}
	case reflect.Slice, reflect.Array:
		for at := range v.Len() {
			parts = append(parts, shown(v.Index(at)))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, shown(key)+":"+shown(value))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprintf("%#v", v)
	}
	return "[" + strings.Join(parts, " ") + "]"
}
