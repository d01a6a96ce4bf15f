// Look-ups in the tables of databases.

package millrace

import "maps"

// Found is a record with the rows that a table has for it.
type Found[T, R any] struct {
	// Input is the record, read from the JSON that a sink would write for it.
	Input T   `json:"input"`
	Rows  []R `json:"rows"`
}

// LookupPostgres looks up each record in a table of PostgreSQL, many at a time. key names the columns to search by, and
// the record's JSON has fields of the same names. Each row is read as an R from a JSON object. docs/connect/connectors.md lists
// the options of postgres-lookup.
func LookupPostgres[R, T any](s Stream[T], url, table string, key []string, options map[string]any) Stream[Found[T, R]] {
	if len(key) == 0 {
		refuse("the lookup in %q has no key: name the columns to search by", table)
	}
	all := map[string]any{"url": url, "table": table, "key": key}
	maps.Copy(all, options)
	// A result contains its record, so a step that reads the results also reads the records.
	results := &outlet{from: []*outlet{s.records()}}
	more := map[string]any{"connector": "postgres-lookup", "records": JSON, "options": all}
	return next[Found[T, R]](s.plan, "lookup", s.in(s.plan), nil, results, more)
}
