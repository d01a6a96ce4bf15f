// The job in Millrace's Go.
package main

import (
	"time"

	"millrace"
	"orders/plain"
)

type (
	Order   = plain.Order
	Line    = plain.Line
	Profile = plain.Profile
	Sale    = plain.Sale
	Row     = plain.Row
)

func main() { millrace.Main(build) }

func sell(line Line, c *millrace.KeyedContext[string, Profile, Sale]) {
	if c.State == nil {
		c.State = &Profile{}
	}
	c.Emit(plain.SaleOf(c.State, line))
}

func row(f millrace.Folded[string, plain.Totals]) Row {
	return Row{Group: f.Key, Start: f.Window.Start, Totals: f.State}
}

func job(orders millrace.Stream[Order]) millrace.Stream[Row] {
	orders = orders.Timestamps(func(order Order) time.Time { return order.Placed }, 5*time.Second)
	orders = orders.Filter(func(order Order) bool { return order.Status != "cancelled" })
	byCustomer := millrace.KeyBy(millrace.FlatMap(orders, plain.LinesOf), func(line Line) string { return line.Customer })
	sales := millrace.ProcessKeyed(byCustomer, millrace.KeyedFunction[string, Line, Profile, Sale]{Record: sell}).UID("profiles")
	minutes := millrace.KeyBy(sales, func(sale Sale) string { return sale.Group }).Window(millrace.Tumbling(time.Minute))
	return millrace.Map(millrace.FoldWindow(minutes, plain.Add).UID("totals"), row)
}

func build(env *millrace.Environment, args *millrace.Args) error {
	orders := millrace.Read(env, millrace.ReadJSON[Order](args.Inputs()...)).UID("orders")
	var rows millrace.Stream[Row]
	if args.Has("loop") {
		rows = millrace.FlatMap(orders, plain.Loop())
	} else {
		rows = job(orders)
	}
	rows.Write(millrace.WriteJSON[Row](args.Output())).UID("rows")
	return nil
}
