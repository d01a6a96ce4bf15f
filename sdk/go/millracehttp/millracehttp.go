// Package millracehttp lets net/http send requests from a component. Import it for its effect:
//
//	import _ "millrace/millracehttp"
//
// It replaces http.DefaultTransport, so http.Get and every client without a Transport of its own work. In a test's
// process it changes nothing. The hosts have to be listed under [capabilities] in millrace.toml, and be granted.
//
// A request blocks its subtask until the whole response has arrived. millrace.Lookup sends many at a time.
package millracehttp
