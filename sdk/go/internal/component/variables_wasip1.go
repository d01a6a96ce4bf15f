// Gives the package os the job's environment variables. Go's runtime read them at its start, when there were none.

package component

import (
	"encoding/json"
	"os"
	_ "unsafe" // for go:linkname
)

// observer has the methods through which the package os tells `go test` what a program depends on.
type observer interface {
	Getenv(name string)
	Stat(path string)
	Open(path string)
	Chdir(path string)
}

//go:linkname setObserver internal/testlog.SetLogger
func setObserver(observer)

var (
	hasVariables  bool
	readByBuilder = []string{}
)

type builderObserver struct{}

func (builderObserver) Getenv(name string) {
	if !hasVariables {
		readByBuilder = append(readByBuilder, name)
	}
}

func (builderObserver) Stat(string)  {}
func (builderObserver) Open(string)  {}
func (builderObserver) Chdir(string) {}

func init() { setObserver(builderObserver{}) }

// LoadVariables sets the job's variables, once. It fails if the builder has missed one of them.
func LoadVariables() error {
	if hasVariables {
		return nil
	}

	question, err := json.Marshal(map[string][]string{"variables": readByBuilder})
	if err != nil {
		return err
	}
	answer, err := Request(question)
	if err != nil {
		return err
	}
	var pairs [][2]string
	if err := json.Unmarshal(answer, &pairs); err != nil {
		return err
	}

	for _, pair := range pairs {
		if err := os.Setenv(pair[0], pair[1]); err != nil {
			return err
		}
	}
	hasVariables = true
	return nil
}
