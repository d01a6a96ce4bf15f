// The application of sdk/vectors/operators.json.

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace"
)

type (
	order struct {
		User, Item string
		Count      int
		At         int64
	}
	user  struct{ ID, Name string }
	price struct {
		Item  string
		Price int
	}
	numbered struct {
		N int `json:"n"`
	}

	// userContext has the user's name as its state.
	userContext = millrace.KeyedContext[string, string, string]
	lineContext = millrace.Context[string]
)

var (
	items   = millrace.MapState[string, int]{Name: "items"}
	ordered = millrace.ListState[order]{Name: "seen"}
	prices  = millrace.BroadcastState[string, int]{Name: "prices"}
)

const endMs = 10_000

func keep(o order, c *userContext) {
	ordered.Append(c, o)
	c.SetTimer(endMs, millrace.EventTime)
}

func stock(o order, c *userContext) {
	if count, _ := items.Get(c, o.Item); count+o.Count == 0 {
		items.Delete(c, o.Item)
	} else {
		items.Put(c, o.Item, count+o.Count)
	}
	keep(o, c)
}

func showStock(c *userContext, _ millrace.Clock) {
	var counts, names []string
	for item, count := range items.All(c) {
		counts = append(counts, fmt.Sprintf("%s=%d", item, count))
	}
	for _, o := range ordered.Get(c) {
		names = append(names, o.Item)
	}
	c.Emit(fmt.Sprintf("%s %s %s", c.Key, strings.Join(counts, ","), strings.Join(names, ",")))
}

func setName(u user, c *userContext) {
	c.State = &u.Name
	c.SetTimer(endMs, millrace.EventTime)
}

func showName(c *userContext, _ millrace.Clock) {
	name := "?"
	if c.State != nil {
		name = *c.State
	}
	c.Emit(fmt.Sprintf("%s %d", name, len(ordered.Get(c))))
}

func setPrice(p price, c *lineContext) { prices.Put(c, p.Item, p.Price) }

func showTotal(c *userContext, _ millrace.Clock) {
	total := 0
	for _, o := range ordered.Get(c) {
		each, _ := prices.Get(c, o.Item)
		total += o.Count * each
	}
	c.Emit(fmt.Sprintf("%s %d", c.Key, total))
}

func addCount(sum int, o order) int { return sum + o.Count }

func plus(one, other int) int { return one + other }

func showSum(f millrace.Folded[string, int]) string { return fmt.Sprintf("%s %d", f.Key, f.State) }

func showWindow(f millrace.Folded[string, int]) string {
	return fmt.Sprintf("%s %d %d %d", f.Key, f.Window.Start, f.Window.End, f.State)
}

func hop(r millrace.KafkaRecord[string, *numbered]) millrace.KafkaRecord[string, *numbered] {
	if r.Value != nil {
		r.Value.N++
	}
	headers := append(r.Headers, millrace.KafkaHeader{Name: "hop", Value: []byte("2")})
	return millrace.KafkaRecord[string, *numbered]{Key: strings.ToUpper(r.Key), NoKey: r.NoKey, Value: r.Value, Headers: headers}
}

func reversed(blob []byte) []byte {
	slices.Reverse(blob)
	return blob
}

func operators(env *millrace.Environment, args *millrace.Args) error {
	orders, users, newPrices := read[order](env, "orders"), read[user](env, "users"), read[price](env, "prices")
	timed := orders.Timestamps(func(o order) time.Time { return time.UnixMilli(o.At) }, 10*time.Second)
	keyed := millrace.KeyBy(timed, func(o order) string { return o.User })

	write(millrace.ProcessKeyed(keyed, millrace.KeyedFunction[string, order, string, string]{
		Record: stock, Timer: showStock, States: []millrace.State{items, ordered},
	}), "stock")
	write(millrace.ConnectKeyed(keyed, millrace.KeyBy(users, func(u user) string { return u.ID }), millrace.KeyedCoFunction[string, order, user, string, string]{
		First: keep, Second: setName, Timer: showName, States: []millrace.State{ordered},
	}), "named")
	write(millrace.ConnectKeyedBroadcast(keyed, newPrices, millrace.KeyedBroadcastFunction[string, order, price, string, string]{
		Record: keep, Broadcast: setPrice, Timer: showTotal, States: []millrace.State{ordered, prices},
	}), "priced")
	write(millrace.Connect(orders, users, millrace.CoFunction[order, user, string]{
		First:  func(o order, c *lineContext) { c.Emit("order " + o.Item) },
		Second: func(u user, c *lineContext) { c.Emit("user " + u.Name) },
	}), "both")
	write(millrace.ConnectBroadcast(orders, newPrices, millrace.CoFunction[order, price, string]{
		First: func(o order, c *lineContext) { c.Emit(o.Item) }, Second: setPrice, States: []millrace.State{prices},
	}), "shared")

	write(millrace.Map(millrace.FoldWindow(keyed.Window(millrace.CountWindows(2)), addCount), showSum), "pairs")
	early := keyed.Window(millrace.Tumbling(10 * time.Second).Trigger(millrace.AfterCount(2)))
	write(millrace.Map(millrace.FoldWindow(early, addCount), showSum), "early")
	write(millrace.Map(millrace.AggregateWindow(keyed.Window(millrace.Session(time.Second)), addCount, plus), showWindow), "sessions")
	sliding := keyed.Window(millrace.Sliding(4*time.Second, 2*time.Second))
	write(millrace.Map(millrace.AggregateWindow(sliding, addCount, plus), showWindow), "sliding")
	spread := millrace.Map(orders.Rebalance(), func(o order) string { return o.Item })
	write(spread, "spread")

	kafka := millrace.Kafka{Brokers: "broker:9092"}
	blobs := millrace.Read(env, millrace.ReadKafka[[]byte](kafka, "in")).Name("blobs")
	millrace.Map(blobs, reversed).Write(millrace.WriteKafka[[]byte](kafka, "out")).Name("bytes")
	records := millrace.Read(env, millrace.ReadKafkaRecords[string, *numbered](kafka, "in")).Name("topic")
	millrace.Map(records, hop).Write(millrace.WriteKafkaRecords[string, *numbered](kafka, "out")).Name("records")
	if args.Has("lookups") {
		answers := millrace.Lookup(spread, "http://shop/{}", nil).Name("looked")
		write(millrace.Map(answers, func(a millrace.Answer[string]) string { return fmt.Sprintf("%s %d %s", a.Input, a.Status, a.Body) }), "looked")
	}
	return nil
}
