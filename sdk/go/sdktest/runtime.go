// Uses what the component adds to Go's runtime: files, requests and random numbers.

package main

import (
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	oldrand "math/rand"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"strings"
	"time"

	"millrace"
	_ "millrace/millracehttp"
)

func described(response *http.Response, err error) string {
	if err != nil {
		var failed *url.Error
		return fmt.Sprint("timeout ", errors.As(err, &failed) && failed.Timeout())
	}
	defer response.Body.Close()
	return fmt.Sprintf("%s %q %x", response.Status, response.Header.Get("X-Seen"), must(io.ReadAll(response.Body)))
}

// checks have the same results in the component and outside of it.
var checks = map[string]func(server string) string{
	"file": func(string) string { return fmt.Sprintf("%q", must(os.ReadFile("tables/de.txt"))) },
	"post": func(server string) string {
		// The answer is larger than the buffer that it first gets.
		request := must(http.NewRequest(http.MethodPost, server+"/echo?a=b", strings.NewReader(strings.Repeat("\xff\x00", 50_000))))
		request.Header.Set("X-Name", "zoë")
		return described(http.DefaultClient.Do(request))
	},
	"redirect": func(server string) string { return described(http.Get(server + "/moved")) },
	"timeout": func(server string) string {
		return described((&http.Client{Timeout: 50 * time.Millisecond}).Get(server + "/never"))
	},
}

func withOtherHost(server string) string {
	request := must(http.NewRequest(http.MethodGet, server+"/moved", nil))
	request.Host = "shop.invalid"
	_, err := http.DefaultClient.Do(request)
	return fmt.Sprint(err)
}

// churn asks for states at many depths of the stack while the collector runs: the answers enter Go in the middle of both.
func churn(_ string, c *userContext) {
	const rounds, garbageBytes = 300, 256 << 10
	var descend func(depth int) int
	descend = func(depth int) int {
		if depth > 0 {
			return descend(depth - 1)
		}
		count, _ := items.Get(c, "count")
		items.Put(c, "count", count+1)
		return count + 1
	}
	count := 0
	for depth := range rounds {
		runtime.KeepAlive(make([]byte, garbageBytes))
		count = descend(depth * 7)
	}
	c.Emit(fmt.Sprint(count))
}

func runtimeChecks(env *millrace.Environment, args *millrace.Args) error {
	server := args.Get("server")
	names := millrace.Read(env, millrace.ReadLines("in")).Name("names")
	write(millrace.Map(names, func(name string) string { return name + " " + checks[name](server) }), "checks")
	first := names.Filter(func(name string) bool { return name == "file" })
	write(millrace.Map(first, func(string) string { return withOtherHost(server) }), "host")
	write(millrace.Map(first.Broadcast(), func(string) string { return fmt.Sprint(oldrand.Uint64(), rand.Uint64(), " ", cryptorand.Text()) }), "random")
	write(millrace.ProcessKeyed(millrace.KeyBySelf(first), millrace.KeyedFunction[string, string, string, string]{Record: churn, States: []millrace.State{items}}), "churn")
	return nil
}
