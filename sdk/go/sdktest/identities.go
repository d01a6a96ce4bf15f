// Programs whose results depend on what is the same in a state: the zones of times, and what references share.

package main

import (
	"cmp"
	"math/big"
	"time"
)

var (
	india     = time.FixedZone("IST", 19800)
	nameless  = time.FixedZone("", 20700)
	lookAlike = must(time.LoadLocation("Etc/GMT"))
)

type visits struct {
	Day   time.Time
	Count int
}

// visitsIn counts the visits of a local day, which it compares with ==.
func visitsIn(zone *time.Location) func(visits, event) visits {
	return func(v visits, e event) visits {
		year, month, date := e.At.In(zone).Date()
		if day := time.Date(year, month, date, 0, 0, 0, 0, zone); day != v.Day {
			v = visits{Day: day}
		}
		v.Count++
		return v
	}
}

type (
	cell struct {
		Count int
		Next  *int
	}
	// web has references that may lead to the same memory.
	web struct {
		Current, Other *cell
		Count          *int
		Cells, Front   []cell
		ByName         map[string]*cell
		Tally, Totals  map[int]int
		Loose          any
		Fields         map[string]any
		Low, High      *big.Int
	}
)

// tangle points one of the references somewhere else, and then counts through each of them.
func tangle(w web, e event) web {
	r := e.random()
	if w.Current == nil {
		w = web{Current: &cell{}, Other: &cell{}, Count: new(int), Cells: make([]cell, 3), ByName: map[string]*cell{}}
		w.Tally, w.Totals, w.Fields, w.Low, w.High = map[int]int{}, map[int]int{}, map[string]any{}, new(big.Int), new(big.Int)
	}
	some := pick(r, &cell{}, w.Current, w.Other, &w.Cells[r.IntN(3)], cmp.Or(w.ByName["a"], w.Current))
	pick(r,
		func() { w.Current = some },
		func() { w.Other = some },
		func() { w.ByName[pick(r, "a", "b", "*")] = some },
		func() { w.Count = &some.Count },
		func() { some.Next = pick(r, w.Count, w.Other.Next, new(int)) },
		func() { w.Front = w.Cells[r.IntN(2) : 2+r.IntN(2)] },
		func() { w.Totals, w.Loose, w.High = w.Tally, w.Fields, w.Low },
		func() { w.Totals, w.Fields, w.Low = map[int]int{}, map[string]any{}, new(big.Int) },
	)()
	w.Current.Count++
	*w.Count += 100
	if some.Next != nil {
		*some.Next += 10_000
	}
	for at := range w.Front {
		w.Front[at].Count += 1_000_000
	}
	w.Tally[e.Status]++
	w.Fields[e.User] = e.Amount
	w.Low.Add(w.Low, big.NewInt(1))
	return w
}

var identityPrograms = []program{
	folded("visits in Berlin", byUser, visitsIn(berlin)),
	folded("visits in India", byUser, visitsIn(india)),
	folded("visits at an offset", byUser, visitsIn(nameless)),
	folded("visits in a zone without changes", byUser, visitsIn(lookAlike)),
	daily("visits in a window", byUser, visitsIn(newYork)),
	folded("tangled fold", func(event) bool { return true }, tangle),
	daily("tangled window", func(event) bool { return true }, tangle),
	processed("tangled state", func(w *web, e event, emit func(web)) *web {
		next := tangle(*cmp.Or(w, &web{}), e)
		emit(next)
		return &next
	}),
}
