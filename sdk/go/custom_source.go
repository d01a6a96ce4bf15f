// Sources whose code is the application's own.

package millrace

import (
	"math"
	"time"
)

// SourceReader lists the splits of a source, and reads those of one subtask. Embed [BaseSourceReader] for the methods that
// you do not need.
//
// Its methods are called one at a time. It keeps its fields and connections until the attempt ends, which may happen
// before or after any call, without a notice. An error fails the attempt.
type SourceReader[T any] interface {
	// Splits returns all splits that there are now. It is called in an instance of its own, in the JobManager.
	Splits() ([]string, error)
	// Poll reads the next records of a split. The offset is empty at its beginning. Otherwise the previous call has
	// returned it, perhaps in another instance. Checkpoints wait for Poll, so return [Idle] instead of waiting for long.
	Poll(split, offset string) (Polled[T], error)
	// Checkpointed says that the records before this offset will not be asked for again. A notice may be lost, and the
	// next one then covers it.
	Checkpointed(split, offset string) error
	// Backlog returns the number of records after an offset, or a negative number if that is unknown.
	Backlog(split, offset string) (int64, error)
	// Tick is called about once a second between the other calls, also under backpressure, for keepalives.
	Tick() error
}

// BaseSourceReader has the optional methods of a [SourceReader].
type BaseSourceReader struct{}

// Splits returns one split, whose name is empty.
func (BaseSourceReader) Splits() ([]string, error) { return []string{""}, nil }

// Checkpointed does nothing.
func (BaseSourceReader) Checkpointed(string, string) error { return nil }

// Backlog says that the backlog is unknown.
func (BaseSourceReader) Backlog(string, string) (int64, error) { return -1, nil }

// Tick does nothing.
func (BaseSourceReader) Tick() error { return nil }

// PollStatus says when to poll a split again.
type PollStatus string

// Poll again at once, after a wait, or never.
const (
	More     PollStatus = "more"
	Idle     PollStatus = "idle"
	Finished PollStatus = "finished"
)

// Polled is the result of a poll.
type Polled[T any] struct {
	Records []T
	// Offset is where to resume after these records. It may be left out if there are none.
	Offset string
	// Status defaults to [More] if there are records or a new offset, and to [Idle] otherwise.
	Status PollStatus
	// Wait is how long an idle split rests; 0 leaves it to Millrace.
	Wait time.Duration
}

// SourceOptions are the settings of a [CustomSource].
type SourceOptions struct {
	// Bounded says that all splits will finish.
	Bounded bool
	// DiscoveryInterval is how often the splits are listed; 0: once.
	DiscoveryInterval time.Duration
	// Secrets are the names of the secrets that the source may read.
	Secrets []string
}

// CustomSource returns a source whose code is the application's own. open runs in each attempt of each subtask, and for
// each listing of the splits, but never in the builder. A string leaves the reader as text, a []byte as it is, and any
// other type as its JSON.
func CustomSource[T any](open func(*ConnectorContext) (SourceReader[T], error), options SourceOptions) Source[T] {
	source := Source[T]{connector: customConnector[T](options.Secrets)}
	if options.Bounded {
		source.options["bounded"] = true
	}
	if options.DiscoveryInterval != 0 {
		source.options["discovery-interval"] = max(lengthMs(options.DiscoveryInterval), 1)
	}
	source.custom = func(p *plan) (function, *outlet) {
		records := newOutlet[T](p, 0)
		if source.records == Bytes {
			records.demand(asBytes)
		}
		write := writerOf[T](records)
		return customFunction(p, open, func(reader SourceReader[T], verb string, arguments *items) []byte {
			return callReader(p, reader, write, verb, arguments)
		}), records
	}
	return source
}

func callReader[T any](p *plan, reader SourceReader[T], write func([]byte, T) []byte, verb string, arguments *items) []byte {
	switch verb {
	case "splits":
		splits, err := reader.Splits()
		failOn(err, "Splits")
		return writeAllExactly("a split", splits)
	case "poll":
		split, offset := subjectOf(p, "split", arguments), readString(arguments.next())
		polled, err := reader.Poll(split, offset)
		failOn(err, "Poll")
		return polled.completed(offset).reply(write)
	case "checkpointed":
		failOn(reader.Checkpointed(subjectOf(p, "split", arguments), readString(arguments.next())), "Checkpointed")
	case "backlog":
		count, err := reader.Backlog(subjectOf(p, "split", arguments), readString(arguments.next()))
		if failOn(err, "Backlog"); count >= 0 {
			return writeInt64(nil, count)
		}
	case "tick":
		failOn(reader.Tick(), "Tick")
	default:
		refuse("a source has no call %q", verb)
	}
	return null
}

// completed fills in the fields that were left out. Taken literally, an empty offset would restart the split.
func (p Polled[T]) completed(offset string) Polled[T] {
	if p.Offset == "" && len(p.Records) == 0 {
		p.Offset = offset
	}
	if p.Offset == "" && offset != "" && p.Status != Finished {
		refuse("Poll returned records without an Offset: set it to where the next poll resumes")
	}
	if p.Status == "" {
		if p.Status = More; len(p.Records) == 0 && p.Offset == offset {
			p.Status = Idle
		}
	}
	return p
}

func (p Polled[T]) reply(write func([]byte, T) []byte) []byte {
	out := []byte(`{"records":[`)
	for _, record := range p.Records {
		out = write(separate(out), record)
	}
	out = writeExactly(append(out, `],"offset":`...), "the Offset of Poll", p.Offset)
	out = writeJSON(append(out, `,"status":`...), oneOf(p.Status, More, Idle, Finished))
	if p.Status == Idle && p.Wait != 0 {
		out = writeInt64(append(out, `,"waitMs":`...), min(max(lengthMs(p.Wait), 1), math.MaxUint32))
	}
	return append(out, '}')
}
