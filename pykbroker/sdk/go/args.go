package pykbroker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"
)

// Args are the named arguments of an operation. Strings and byte slices keep their exact bytes. A time.Duration gets
// the unit of its name, such as "timeout" (seconds) or "retention.ms", and a timestamp may be a time.Time.
type Args map[string]any

func (a Args) with(more []Args) Args {
	for _, args := range more {
		maps.Copy(a, args)
	}
	return a
}

func (a Args) encode() ([]byte, error) {
	fields, err := encodable("", a, a.field)
	if err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// A converter returns what encoding/json must get for the value of this name.
type converter func(name string, value any) (any, error)

// field converts an argument, or a field of a record in the argument "records".
func (a Args) field(name string, value any) (any, error) {
	switch {
	case name == "value" && a["schema"] != nil, name == "key" && a["key_schema"] != nil:
		return schemaInput(value), nil
	case name == "value", name == "key":
		return recordPart(name, value)
	case name == "schema":
		return content(name, value)
	case name == "headers":
		return headers(name, value)
	case name == "parameters":
		return parameter(name, value)
	case name == "records":
		return encodable(name, value, a.field)
	}
	return plain(name, value)
}

// headers converts a map, or a slice of Headers or of pairs.
func headers(name string, value any) (any, error) {
	list := reflect.Indirect(reflect.ValueOf(value))
	if _, isJSON := value.(json.Marshaler); isJSON || !isList(list) {
		return encodable(name, value, content)
	}
	return eachItem(list, func(header any) (any, error) {
		if pair := reflect.ValueOf(header); isList(pair) {
			return eachItem(pair, func(part any) (any, error) { return content(name, part) })
		}
		return plain(name, header)
	})
}

// parameter converts the parameters of a query. A time.Time keeps its JSON form, whatever its name is.
func parameter(name string, value any) (any, error) {
	if _, isJSON := value.(json.Marshaler); isJSON {
		return value, nil
	}
	if _, isBytes := asBytes(value); !isBytes && isList(reflect.ValueOf(value)) {
		return eachItem(reflect.ValueOf(value), func(item any) (any, error) { return parameter(name, item) })
	}
	return encodable(name, value, parameter)
}

func plain(name string, value any) (any, error) {
	return encodable(name, value, plain)
}

// encodable replaces what encoding/json would silently change: it turns bytes into base64 text, invalid UTF-8 into
// U+FFFD and durations into nanoseconds. The entries of maps are converted by entry.
func encodable(name string, value any, entry converter) (result any, err error) {
	reflected := reflect.ValueOf(value)
	switch typed := value.(type) {
	case time.Duration:
		return inUnitOf(name, typed)
	case time.Time:
		if !strings.HasSuffix(name, "timestamp") {
			return nil, errors.New("only a timestamp can be a time.Time")
		}
		if typed.IsZero() { // Clients take it for the current time.
			return nil, errors.New("the time is not set")
		}
		return typed.UnixMilli(), nil
	case *time.Time: // is a json.Marshaler, but is followed like other pointers
	case json.Marshaler, json.Number:
		return value, nil
	}
	if data, ok := asBytes(value); ok {
		return data, nil
	}
	switch kind := reflected.Kind(); {
	case kind == reflect.Pointer && !reflected.IsNil():
		return encodable(name, reflected.Elem().Interface(), entry)
	case kind == reflect.Struct:
		return nil, fmt.Errorf("use pykbroker.Args instead of a %T", value)
	case isList(reflected):
		return eachItem(reflected, func(item any) (any, error) { return encodable(name, item, entry) })
	case kind == reflect.Map && reflected.Type().Key().Kind() == reflect.String:
		fields := map[string]any{}
		for entries := reflected.MapRange(); entries.Next(); {
			key := entries.Key().String()
			if fields[key], err = entry(key, entries.Value().Interface()); err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
		}
		return fields, nil
	}
	return value, nil
}

func isList(value reflect.Value) bool {
	return value.Kind() == reflect.Slice || value.Kind() == reflect.Array
}

func eachItem(list reflect.Value, convert func(any) (any, error)) (items []any, err error) {
	items = make([]any, list.Len())
	for i := range items {
		if items[i], err = convert(list.Index(i).Interface()); err != nil {
			return nil, err
		}
	}
	return items, nil
}

func inUnitOf(name string, duration time.Duration) (any, error) {
	switch {
	case name == "timeout" || name == "seconds":
		return duration.Seconds(), nil
	case !strings.HasSuffix(name, ".ms") && !strings.HasSuffix(name, "_ms"):
		return nil, errors.New("the name has no unit for a time.Duration, so give a number")
	case duration%time.Millisecond != 0:
		return nil, fmt.Errorf("%v is not a whole number of milliseconds", duration)
	}
	return duration.Milliseconds(), nil
}

// recordPart converts a key or value so that the broker can tell bytes, text and other values apart, because the
// project's schemas and types encode only some of them.
func recordPart(name string, value any) (any, error) {
	converted, err := content(name, value)
	data, _ := converted.(exactBytes)
	_, isBytesOrText := asBytes(value)
	_, isRaw := value.(json.RawMessage)
	switch {
	case data == nil || isRaw || reflect.ValueOf(value).Kind() == reflect.String && isBytesOrText:
		return converted, err
	case isBytesOrText:
		return base64Object{data}, nil
	case wouldBeMisread(data):
		return data, nil
	}
	return json.RawMessage(data), nil
}

// wouldBeMisread returns whether the broker would take this JSON for text or for bytes.
func wouldBeMisread(data []byte) bool {
	var fields map[string]json.RawMessage
	return data[0] == '"' || json.Unmarshal(data, &fields) == nil && len(fields) == 1 && fields["base64"] != nil
}

// content returns the bytes of a value. It does not leave JSON to the broker, which would decode {"base64": "..."}
// and remove the quotes of a string.
func content(_ string, value any) (any, error) {
	if raw, ok := value.(json.RawMessage); ok {
		return exactBytes(raw), nil
	}
	if data, ok := asBytes(value); ok {
		return data, nil
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil || text.String() == "null\n" {
		return nil, err
	}
	return exactBytes(bytes.TrimSpace(text.Bytes())), nil
}

// schemaInput leaves a key or value as JSON, because the broker encodes it.
func schemaInput(value any) any {
	if data, ok := asBytes(value); ok {
		return data
	}
	return value
}

// asBytes accepts all types of strings and byte slices, except those with their own JSON form.
func asBytes(value any) (exactBytes, bool) {
	switch value.(type) {
	case json.Marshaler, json.Number:
		return nil, false
	}
	switch reflected := reflect.ValueOf(value); {
	case reflected.Kind() == reflect.String:
		return exactBytes(reflected.String()), true
	case reflected.Kind() == reflect.Slice && reflected.Type().Elem().Kind() == reflect.Uint8:
		return reflected.Bytes(), true
	}
	return nil, false
}
