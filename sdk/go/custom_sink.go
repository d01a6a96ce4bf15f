// Sinks whose code is the application's own.

package millrace

// SinkWriter writes the records of one subtask. Embed [BaseSinkWriter] for the methods that you do not need.
//
// Its methods are called one at a time. It keeps its fields and connections until the attempt ends, which may happen
// before or after any call, without a notice. An error fails the attempt.
type SinkWriter[T any] interface {
	// Write adds records to a transaction, which begins with its first records. The transaction's name has at most 64
	// letters, digits and hyphens, and is never used twice.
	Write(transaction string, records []T) error
	// Prepare makes a transaction's records durable, but not visible. The checkpoint stores the result for Commit. A
	// sink that makes its records visible here, or earlier, delivers at least once.
	Prepare(transaction string) (prepared string, err error)
	// Commit makes a prepared transaction visible, after its checkpoint has completed. The call may be repeated, also in
	// another subtask, job or version of the code, and must then change nothing.
	Commit(transaction, prepared string) error
	// Recover returns the uncommitted transactions that the target holds, whoever has written them.
	Recover() (transactions []string, err error)
	// Abort discards an uncommitted transaction. The call may be repeated.
	Abort(transaction string) error
	// Tick is called about once a second between the other calls, for keepalives.
	Tick() error
}

// BaseSinkWriter has the optional methods of a [SinkWriter].
type BaseSinkWriter struct{}

// Prepare does nothing.
func (BaseSinkWriter) Prepare(string) (string, error) { return "", nil }

// Commit does nothing.
func (BaseSinkWriter) Commit(string, string) error { return nil }

// Recover returns no transactions.
func (BaseSinkWriter) Recover() ([]string, error) { return nil, nil }

// Abort does nothing.
func (BaseSinkWriter) Abort(string) error { return nil }

// Tick does nothing.
func (BaseSinkWriter) Tick() error { return nil }

// SinkOptions are the settings of a [CustomSink].
type SinkOptions struct {
	// Secrets are the names of the secrets that the sink may read.
	Secrets []string
}

// CustomSink returns a sink whose code is the application's own. open runs in each attempt of each subtask, never in the
// builder. A string reaches the writer as text, a []byte as it is, and any other type through its JSON.
func CustomSink[T any](open func(*ConnectorContext) (SinkWriter[T], error), options SinkOptions) Sink[T] {
	custom := func(s Stream[T]) function {
		read := s.reader()
		return customFunction(s.plan, open, func(writer SinkWriter[T], verb string, arguments *items) []byte {
			return callWriter(s.plan, writer, read, verb, arguments)
		})
	}
	return Sink[T]{connector: customConnector[T](options.Secrets), custom: custom}
}

func callWriter[T any](p *plan, writer SinkWriter[T], read func([]byte) T, verb string, arguments *items) []byte {
	switch verb {
	case "write":
		transaction := subjectOf(p, "transaction", arguments)
		whole := p.functions.current
		records := listOf(func(record []byte) T {
			p.functions.current = subject{"record", record}
			return read(record)
		}, arguments.next())
		p.functions.current = whole
		failOn(writer.Write(transaction, records), "Write")
	case "prepare":
		prepared, err := writer.Prepare(subjectOf(p, "transaction", arguments))
		failOn(err, "Prepare")
		return writeExactly(nil, "the result of Prepare", prepared)
	case "commit":
		failOn(writer.Commit(subjectOf(p, "transaction", arguments), readString(arguments.next())), "Commit")
	case "recover":
		transactions, err := writer.Recover()
		failOn(err, "Recover")
		return writeAllExactly("a transaction of Recover", transactions)
	case "abort":
		failOn(writer.Abort(subjectOf(p, "transaction", arguments)), "Abort")
	case "tick":
		failOn(writer.Tick(), "Tick")
	default:
		refuse("a sink has no call %q", verb)
	}
	return null
}
