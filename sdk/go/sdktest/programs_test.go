// Compares the programs with plain loops, on seeded random events.

package main

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"millrace/millracetest"
)

func comparePrograms(t *testing.T, options millracetest.Options) {
	seed, size := must(strconv.ParseUint(cmp.Or(os.Getenv("MILLRACE_SEED"), "1"), 10, 64)), 60
	if os.Getenv("MILLRACE_ACCEPTANCE") != "" {
		size = 1_100
	}
	t.Logf("MILLRACE_SEED=%d, batches of %d", seed, options.Batch)
	r := rand.New(rand.NewPCG(seed, 0))
	var (
		events []event
		input  millracetest.Input
	)
	for range size {
		e := randomEvent(r)
		events, input.JSON = append(events, e), append(input.JSON, e)
	}
	options.Args, options.Inputs = []string{"--case", "programs"}, map[string]millracetest.Input{"events": input}
	for _, p := range programs {
		options.Sinks = append(options.Sinks, p.name)
	}
	rows := run(t, tests, options)
	for _, p := range programs {
		expectRows(t, p.name, rows[p.name], p.loop(events))
	}
}

func TestProgramsGiveTheRowsOfPlainLoops(t *testing.T) {
	for _, options := range []millracetest.Options{{Batch: 1}, {Batch: 7, DiscardInstances: &one}, {Batch: 1024}} {
		options.Built = &no
		comparePrograms(t, options)
	}
}

func TestBuiltProgramsGiveTheRowsOfPlainLoopsThroughASavepoint(t *testing.T) {
	comparePrograms(t, millracetest.Options{Built: &yes, Batch: 7, DiscardInstances: &one})
}
