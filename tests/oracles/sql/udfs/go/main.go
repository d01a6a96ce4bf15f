// The functions of user_functions.py in Go.
package main

import (
	"strconv"
	"strings"
	"time"

	"millrace"
)

type sample struct {
	Big                  int64
	Price                *string
	Ratios               []*float64
	Label, Clock         string
	Flag                 bool
	Born, Nanos, Instant time.Time
	Blobs                map[int64][]byte
}

type row struct {
	Word  string
	Place int
}

func main() {
	millrace.Main(func(env *millrace.Environment, _ *millrace.Args) error {
		millrace.ScalarFunction(env, "step", func(s *sample) *sample {
			if s != nil {
				s.Big++
			}
			return s
		})
		millrace.ScalarFunction(env, "parse", strconv.Atoi)
		millrace.TableFunction(env, "words", func(line string) (rows []row) {
			for place, word := range strings.Fields(line) {
				rows = append(rows, row{word, place})
			}
			return rows
		})
		return nil
	})
}
