// Departure delays by airport and hour, from the flights of nycflights13.
package main

import (
	"fmt"
	"strconv"
	"time"

	"millrace"
)

// outOfOrder is how far the file's event time is out of order: its months are sorted as text.
const outOfOrder = 366 * 24 * time.Hour

// totals aggregates the flights of one hour.
type totals struct {
	Flights int
	// Delays is the number of flights whose delay is known.
	Delays  int
	Minutes int
}

func main() { millrace.Main(flights) }

func add(t totals, flight map[string]string) totals {
	t.Flights++
	if delay := flight["dep_delay"]; delay != "" && delay != "NA" {
		minutes, err := strconv.Atoi(delay)
		if err != nil {
			panic(fmt.Errorf("dep_delay is %q, which is not a number", delay))
		}
		t.Delays++
		t.Minutes += minutes
	}
	return t
}

// mean is the exact quotient with three decimals, halves rounded away from zero; empty if there is nothing to divide by.
func mean(minutes, delays int) string {
	if delays == 0 {
		return ""
	}
	sign, magnitude := "", minutes
	if minutes < 0 {
		sign, magnitude = "-", -minutes
	}
	thousandths := (2000*magnitude + delays) / (2 * delays)
	if thousandths == 0 {
		sign = ""
	}
	return fmt.Sprintf("%s%d.%03d", sign, thousandths/1000, thousandths%1000)
}

func hour(flight map[string]string) time.Time {
	at, err := time.Parse(time.RFC3339, flight["time_hour"])
	if err != nil {
		panic(err)
	}
	return at
}

func origin(flight map[string]string) string { return flight["origin"] }

func row(hour millrace.Folded[string, totals]) string {
	start := time.UnixMilli(hour.Window.Start).UTC().Format(time.RFC3339)
	return fmt.Sprintf("%s,%s,%d,%s", hour.Key, start, hour.State.Flights, mean(hour.State.Minutes, hour.State.Delays))
}

func flights(env *millrace.Environment, args *millrace.Args) error {
	env.Name("flights by hour")
	source := millrace.ReadCSV([]string{"origin", "dep_delay", "time_hour"}, args.Inputs()...)
	departures := millrace.Read(env, source).Name("flights").UID("flights").Timestamps(hour, outOfOrder)
	hours := millrace.KeyBy(departures, origin).Window(millrace.Tumbling(time.Hour))
	delays := millrace.FoldWindow(hours, add).UID("delays")
	millrace.Map(delays, row).Write(millrace.WriteLines(args.Output())).Name("rows").UID("rows")
	return nil
}
