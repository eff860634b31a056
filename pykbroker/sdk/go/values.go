package pykbroker

import (
	"encoding/json"
	"unicode/utf8"
)

// A Record is a record as the broker has stored it. A missing key or value is nil.
type Record struct {
	Topic     string
	Partition int32
	Offset    int64
	Key       []byte `json:"-"`
	Value     []byte `json:"-"`
	Headers   []Header
	Timestamp int64 // in milliseconds since 1970

	// A key or value that has a schema is also decoded to JSON, or else the error says why that failed.
	Decoded         json.RawMessage
	DecodedKey      json.RawMessage `json:"decoded_key"`
	DecodedError    string          `json:"decoded_error"`
	DecodedKeyError string          `json:"decoded_key_error"`
}

// UnmarshalJSON reads a record of the HTTP API.
func (r *Record) UnmarshalJSON(data []byte) error {
	type plain Record // without this method
	return json.Unmarshal(data, &struct {
		*plain
		Key, Value *exactBytes
	}{(*plain)(r), (*exactBytes)(&r.Key), (*exactBytes)(&r.Value)})
}

// A Header is one header of a record. Several may have the same key.
type Header struct {
	Key   string
	Value []byte
}

// MarshalJSON writes the pair that the HTTP API expects.
func (h Header) MarshalJSON() ([]byte, error) {
	return json.Marshal([2]exactBytes{exactBytes(h.Key), h.Value})
}

// UnmarshalJSON reads a pair of the HTTP API.
func (h *Header) UnmarshalJSON(data []byte) error {
	var pair [2]exactBytes
	err := json.Unmarshal(data, &pair)
	h.Key, h.Value = string(pair[0]), pair[1]
	return err
}

// A TracedRecord is a record that has the traced id.
type TracedRecord struct {
	Topic       string
	Partition   int32
	Offset      int64
	Timestamp   int64         // in milliseconds since 1970
	GapMs       int64         `json:"gap_ms"`   // the difference to the previous record's timestamp, or 0 for the first
	FoundIn     []string      `json:"found_in"` // "key", "value", "text", the names of headers, and the paths of fields
	Transaction string        // "committed", "aborted" or "open", or empty outside a transaction
	Groups      []GroupCommit // the groups that read the topic
	Value       *string       // the decoded value as text, cut after 2,000 characters, or nil for a tombstone
	IsWhole     bool          `json:"is_whole"` // false if the id is only a part of a text, or a name
}

// A GroupCommit is a group's commit in the partition of a TracedRecord.
type GroupCommit struct {
	Group     string
	IsPast    bool   `json:"is_past"` // it has committed a later offset, so it has processed or skipped the record
	Committed *int64 // nil if the group has no commit there
	Members   int
}

// exactBytes is a JSON string if it is valid UTF-8, and otherwise {"base64": "..."}.
type exactBytes []byte

type base64Object struct {
	Bytes []byte `json:"base64"`
}

func (b exactBytes) MarshalJSON() ([]byte, error) {
	switch {
	case b == nil:
		return json.Marshal(nil)
	case utf8.Valid(b):
		return json.Marshal(string(b))
	}
	return json.Marshal(base64Object{b})
}

func (b *exactBytes) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		var text string
		err := json.Unmarshal(data, &text)
		*b = exactBytes(text)
		return err
	}
	var object base64Object
	err := json.Unmarshal(data, &object)
	*b = object.Bytes
	return err
}
