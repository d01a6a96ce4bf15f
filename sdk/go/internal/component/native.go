//go:build !wasip1

// What remains of this package in a test's process.

package component

import "errors"

// Request fails, because only a component has services.
func Request([]byte) ([]byte, error) {
	return nil, errors.New("named states and connectors need the built component, or a test that runs them by millracetest")
}
