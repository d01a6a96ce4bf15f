// Small programs as Go's users write them.

package main

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
	"encoding/json"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"time"
)

type (
	route struct {
		User   string
		Status int
	}
	summary struct {
		Count         int
		Sum, Min, Max float64
	}
	tree struct {
		Status      int
		Left, Right *tree
	}
	// level has its own form in JSON, and an unexported field.
	level struct{ isError bool }
)

func (l level) MarshalText() ([]byte, error) {
	if l.isError {
		return []byte("error"), nil
	}
	return []byte("ok"), nil
}

func (l *level) UnmarshalText(text []byte) error {
	l.isError = string(text) == "error"
	return nil
}

func (t *tree) with(status int) *tree {
	switch {
	case t == nil:
		return &tree{Status: status}
	case status < t.Status:
		t.Left = t.Left.with(status)
	case status > t.Status:
		t.Right = t.Right.with(status)
	}
	return t
}

func byUser(e event) string { return e.User }

func count(n int, _ event) int { return n + 1 }

func counting[K comparable](key func(event) K) func(map[K]int, event) map[K]int {
	return func(counts map[K]int, e event) map[K]int {
		counts = made(counts)
		counts[key(e)]++
		return counts
	}
}

func summarise(s summary, e event) summary {
	if s.Count == 0 {
		s.Min = e.Amount
	}
	return summary{s.Count + 1, s.Sum + e.Amount, min(s.Min, e.Amount), max(s.Max, e.Amount)}
}

func dayInBerlin(e event) time.Time {
	year, month, day := e.At.In(berlin).Date()
	return time.Date(year, month, day, 0, 0, 0, 0, berlin)
}

func randomOf(e event) *sample { return randomSample(e.random()) }

var programs = slices.Concat(valuePrograms, identityPrograms, featurePrograms)

var valuePrograms = []program{
	mapped("random record", randomOf),
	mapped("random any", func(e event) any { return randomAny(e.random(), 4) }),
	mapped("raw", func(e event) json.RawMessage { return randomRaw(e.random()) }),
	mapped("text", func(e event) string { return strings.ToUpper(e.Text) }),
	mapped("bytes", func(e event) []byte { return pick(e.random(), nil, binary.AppendUvarint(nil, e.ID), []byte{}) }),
	mapped("digest", func(e event) [32]byte { return sha256.Sum256([]byte(e.Text)) }),
	mapped("negative", func(e event) int64 { return int64(e.ID) }),
	mapped("local time", func(e event) time.Time { return e.At.In(newYork) }),
	mapped("duration", func(e event) time.Duration { return e.At.Sub(dayInBerlin(e)) }),
	mapped("nullable", func(e event) sql.NullTime { return sql.NullTime{Time: dayInBerlin(e), Valid: e.Status > 0} }),
	mapped("row", func(e event) map[string]string { return map[string]string{e.Text: e.User} }),
	mapped("big in a struct", func(e event) struct{ N *big.Int } { return struct{ N *big.Int }{new(big.Int).SetUint64(e.ID)} }),

	folded("random state", byUser, func(_ *sample, e event) *sample { return randomOf(e) }),
	folded("statuses", byUser, counting(func(e event) int { return e.Status })),
	folded("levels", byUser, counting(func(e event) level { return level{e.Status >= 500} })),
	folded("long keys", func(e event) uint64 { return e.ID }, count),
	folded("big keys", func(e event) *big.Int { return new(big.Int).Lsh(new(big.Int).SetUint64(e.ID), 70) }, count),
	folded("byte keys", func(e event) []byte { return []byte{0xff, byte(e.Status)} }, count),
	folded("struct keys", func(e event) route { return route{e.User, e.Status} }, summarise),
	folded("time keys", dayInBerlin, count),
	folded("text keys", func(e event) string { return e.Text }, count),
	folded("tree", byUser, func(t *tree, e event) *tree { return t.with(e.Status) }),
	folded("top three", byUser, func(top []event, e event) []event {
		top = append(top, e)
		slices.SortStableFunc(top, func(a, b event) int { return cmp.Compare(b.Amount, a.Amount) })
		return top[:min(3, len(top))]
	}),
	folded("big sum", byUser, func(sum *big.Int, e event) *big.Int {
		sum = cmp.Or(sum, new(big.Int))
		return sum.Add(sum, new(big.Int).SetUint64(e.ID))
	}),

	daily("summary", byUser, summarise),
	daily("distinct", byUser, func(seen map[uint64]struct{}, e event) map[uint64]struct{} {
		seen = made(seen)
		seen[e.ID] = struct{}{}
		return seen
	}),
	daily("hours", byUser, counting(func(e event) time.Time { return e.At.Truncate(6 * time.Hour) })),
	daily("addresses", func(e event) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(e.Status)}) }, count),
	daily("local days", dayInBerlin, func(times []time.Time, e event) []time.Time { return append(times, e.At.In(berlin)) }),
	daily("fractions", byUser, func(sum *big.Rat, e event) *big.Rat {
		return new(big.Rat).Add(cmp.Or(sum, new(big.Rat)), big.NewRat(1, int64(e.Status)))
	}),

	processed("first seen", func(seen *[]string, e event, emit func(string)) *[]string {
		if seen == nil {
			emit(e.User)
		}
		return new([]string)
	}),
	processed("emitted state", func(recent *[]int, e event, emit func([]int)) *[]int {
		recent = cmp.Or(recent, &[]int{0, 0})
		emit(*recent)
		(*recent)[0], (*recent)[1] = (*recent)[1], e.Status
		emit(*recent)
		return recent
	}),
	processed("gaps", func(last *time.Time, e event, emit func(time.Time)) *time.Time {
		if last != nil {
			emit(last.AddDate(0, 0, 1))
			return nil
		}
		at := e.At.In(berlin)
		return &at
	}),
	processed("state by value", func(product *big.Int, e event, emit func(*big.Int)) *big.Int {
		product = cmp.Or(product, big.NewInt(1))
		emit(product.Mul(product, big.NewInt(int64(e.Status))))
		return product
	}),

	tabled("table of routes", func(e event) route { return route{e.Text, e.Status} }, summarise),
	tabled("table of samples", func(e event) uint64 { return e.ID }, func(_ *sample, e event) *sample { return randomOf(e) }),
	tabled("table of nils", func(e event) int { return e.Status }, func(list []int, _ event) []int { return list }),
}
