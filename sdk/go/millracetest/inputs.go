// What a test gives to sources and look-ups, in the form of sdk/core/src/harness/run.rs.

package millracetest

import (
	"encoding/base64"
	"encoding/json"

	"millrace"
)

// Input is the records of a source, in one of these formats.
type Input struct {
	Text  []string      `json:"text,omitempty"`
	JSON  []any         `json:"json,omitempty"`
	CSV   [][]string    `json:"csv,omitempty"`
	Bytes [][]byte      `json:"bytes,omitempty"`
	Kafka []KafkaRecord `json:"kafka,omitempty"`
}

// MarshalJSON writes the format that has records.
func (i Input) MarshalJSON() ([]byte, error) {
	if len(i.Text)+len(i.JSON)+len(i.CSV)+len(i.Bytes)+len(i.Kafka) == 0 {
		return []byte(`{"text":[]}`), nil
	}
	type fields Input
	written := fields(i)
	written.Bytes = nil
	for _, row := range i.Bytes {
		// encoding/json would write null for nil.
		written.Bytes = append(written.Bytes, append([]byte{}, row...))
	}
	return json.Marshal(written)
}

// KafkaRecord is a whole record of a topic. Its offset is its index.
type KafkaRecord struct {
	// Key and Value are nil for Kafka's null. A string or a []byte stands for its bytes, and any other value for its JSON.
	Key, Value any
	Headers    []millrace.KafkaHeader
	Topic      string
	Partition  int
	Timestamp  int64
}

// MarshalJSON writes the record for the harness.
func (r KafkaRecord) MarshalJSON() ([]byte, error) {
	headers := [][]any{}
	for _, header := range r.Headers {
		headers = append(headers, []any{header.Name, part(append([]byte{}, header.Value...))})
	}
	return json.Marshal(map[string]any{
		"key": part(r.Key), "value": part(r.Value), "headers": headers,
		"topic": r.Topic, "partition": r.Partition, "timestamp": r.Timestamp,
	})
}

// part puts bytes into their tag (sdk/inspect/src/tags.rs).
func part(value any) any {
	if bytes, ok := value.([]byte); ok && bytes != nil {
		return map[string][]string{"\ufdd0": {"bytes", base64.StdEncoding.EncodeToString(bytes)}}
	}
	return value
}

// Response is what a look-up gets for a record.
type Response struct {
	Status int
	Body   string
}

// MarshalJSON writes [status, body].
func (r Response) MarshalJSON() ([]byte, error) { return json.Marshal([]any{r.Status, r.Body}) }
