// Reads rows with pgx, and looks each one up again by its values, in each mode of the driver.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func values(rows pgx.Rows, err error) [][]any {
	return must(pgx.CollectRows(must(rows, err), pgx.CollectableRow.Values))
}

func main() {
	ctx := context.Background()
	connection := must(pgx.Connect(ctx, os.Args[1]))
	must(0, connection.Ping(ctx))
	for _, row := range values(connection.Query(ctx, "SELECT id, d, s, tz FROM orders ORDER BY id LIMIT $1", 8)) {
		for _, mode := range []any{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
			query := "SELECT *, d = $2, s = $3, tz = $4 FROM orders WHERE id = $1"
			fmt.Println(values(connection.Query(ctx, query, append([]any{mode}, row...)...)))
		}
	}
}
