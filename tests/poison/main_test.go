package main

import (
	"slices"
	"testing"

	"millrace/millracetest"
)

func TestTheRecordPasses(t *testing.T) {
	replayed, err := millracetest.Replay(poison, "bad.capture")
	if err != nil || !slices.Equal(replayed.Output, []string{"THE RECORD"}) {
		t.Fatal(replayed, err)
	}
}
