// Package component adapts Go's runtime to life in a Wasm component: memory for the canonical ABI, requests to the
// services, random numbers and time zones. It uses internals of the runtime, for which `millrace build` passes
// -checklinkname=0.
package component
