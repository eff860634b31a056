package pykbroker_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"pykbroker"
)

type args = pykbroker.Args

func assertEqual(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func TestKafkaVersion(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.KafkaVersion("3.9"), pykbroker.KafkaTiming())
	kafka.CreateTopic(t, "small", args{"settings": args{"segment.bytes": "1024"}}) // Kafka 4 rejects this size
}

func TestMisspelledTopic(t *testing.T) {
	assertEqual(t, len(pykbroker.Start(t, pykbroker.Topics("orders")).Records(t, "ordres")), 0)
}

func TestGenerate(t *testing.T) {
	kafka := pykbroker.Start(t)
	assertEqual(t, kafka.Generate(t, "orders", map[string]string{"id": "o-{n}"}, 2, args{"key": "id", "over": "2h"}), 2)
	assertEqual(t, string(kafka.Records(t, "orders")[1].Key), "o-2")
	kafka.Call(t, "register_schema", args{"subject": "numbers", "schema": `"long"`}, nil)
	assertEqual(t, kafka.Generate(t, "numbers", nil, 3, args{"schema": "numbers"}), 3)
}

func TestSQL(t *testing.T) {
	kafka := pykbroker.Start(t)
	kafka.Produce(t, "orders", args{"id": 1<<53 + 1}, args{"timestamp": 2000})
	kafka.Produce(t, "orders", "{broken")
	query := "select id, 1.10 as price from orders where id = ? and _timestamp > ?"
	rows := kafka.SQL(t, query, args{"parameters": []any{1<<53 + 1, time.UnixMilli(1000)}, "skip_undecodable": true})
	assertEqual(t, rows, []map[string]any{{"id": json.Number("9007199254740993"), "price": "1.10"}})
}

func TestAStoppedKitFailsInsteadOfReturningNothing(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("orders"))
	kafka.Call(t, "stop", nil, nil)
	for name, given := range map[string]args{"records": {"topic": "orders"}, "committed": {"group": "g", "topic": "orders"}, "clear": nil} {
		if kafka.TryCall(name, given, nil) == nil {
			t.Error(name, "has succeeded")
		}
	}
}

func TestOptions(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("a"), pykbroker.Topics("b"), pykbroker.Partitions(2), pykbroker.Brokers(3),
		pykbroker.Setting("message.max.bytes", "1000"), pykbroker.Setting("group.initial.rebalance.delay.ms", "0"))
	kafka.CreateTopic(t, "c", args{"partitions": 4})
	assertEqual(t, kafka.Topics(t), []string{"a", "b", "c"})
	assertEqual(t, len(kafka.Addresses), 3)
	assertEqual(t, strings.Join(kafka.Addresses, ","), kafka.BootstrapServers)
	for name, partitions := range map[string]int{"a": 2, "c": 4} {
		var topic struct{ Partitions int }
		kafka.Call(t, "describe_topic", args{"topic": name}, &topic)
		assertEqual(t, topic.Partitions, partitions)
	}
	var rejection *pykbroker.Error
	if err := kafka.TryCall("produce", args{"topic": "a", "value": make([]byte, 2000)}, nil); !errors.As(err, &rejection) {
		t.Fatal(err)
	}
	assertEqual(t, []int{rejection.Status, rejection.Code}, []int{422, 10})
}

func TestValuesKeepTheirBytes(t *testing.T) {
	type named []byte
	kafka := pykbroker.Start(t)
	for name, example := range map[string]struct {
		sent   any
		stored []byte
	}{
		"text":           {"<tea> & \"té\"\x00", []byte("<tea> & \"té\"\x00")},
		"bytes":          {[]byte("tea"), []byte("tea")},
		"binary":         {[]byte{0xff, 0}, []byte{0xff, 0}},
		"binary-string":  {"\xff\x00", []byte{0xff, 0}},
		"named-bytes":    {named("tea"), []byte("tea")},
		"empty":          {"", []byte{}},
		"nil":            {nil, nil},
		"nil-bytes":      {[]byte(nil), nil},
		"large-number":   {int64(1<<63 - 1), []byte("9223372036854775807")},
		"struct":         {struct{ Name string }{"<a>"}, []byte(`{"Name":"<a>"}`)},
		"bytes-in-a-map": {map[string]any{"a": []byte("tea")}, []byte(`{"a":"dGVh"}`)},
		"base64-field":   {map[string]string{"base64": "aGk="}, []byte(`{"base64":"aGk="}`)},
		"time":           {time.Unix(0, 0).UTC(), []byte(`"1970-01-01T00:00:00Z"`)},
		"nil-pointer":    {(*int)(nil), nil},
		"raw-string":     {json.RawMessage(` "a"`), []byte(` "a"`)},
		"raw-null":       {json.RawMessage(`null`), []byte(`null`)},
		"raw-json":       {json.RawMessage(`{"a":1}`), []byte(`{"a":1}`)},
	} {
		topic, example := name, example
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			written := kafka.Produce(t, topic, example.sent, args{"key": example.sent, "headers": args{"h": example.sent}})
			assertEqual(t, written.Headers[0].Value, example.stored)
			assertEqual(t, [][]byte{written.Key, written.Value}, [][]byte{example.stored, example.stored})
			assertEqual(t, kafka.Records(t, topic), []pykbroker.Record{written})
			record := args{"value": example.sent, "headers": [][2]any{{"h", example.sent}}}
			kafka.Call(t, "fill", args{"topic": topic, "records": []args{record}}, nil)
			filled := kafka.Records(t, topic)[1]
			assertEqual(t, [][]byte{filled.Value, filled.Headers[0].Value}, [][]byte{example.stored, example.stored})
		})
	}
}

func TestRecordFields(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("a"), pykbroker.Partitions(2))
	headers := []pykbroker.Header{{Key: "h", Value: []byte{0xff}}, {Key: "h"}, {Key: "i", Value: []byte{}}}
	kafka.Produce(t, "a", "first", args{"partition": 1})
	kafka.Produce(t, "a", "tea", args{"partition": 1, "headers": headers}, args{"timestamp": int64(1234567890123)})
	assertEqual(t, kafka.WaitForRecords(t, "a", 2)[1], pykbroker.Record{
		Topic: "a", Partition: 1, Offset: 1, Value: []byte("tea"), Headers: headers, Timestamp: 1234567890123,
	})
	assertEqual(t, kafka.Records(t, "a", args{"partition": 0}), []pykbroker.Record{})
	assertEqual(t, kafka.Produce(t, "a", nil, args{"headers": map[string][]byte{"h": {0xff}}}).Headers, headers[:1])
}

func TestSchemas(t *testing.T) {
	kafka := pykbroker.Start(t)
	schema := strings.NewReader(`{"schema": "\"long\""}`)
	response, err := http.Post(kafka.SchemaRegistryURL+"/subjects/a-value/versions", "application/json", schema)
	assertEqual(t, err, nil)
	defer response.Body.Close()
	assertEqual(t, response.StatusCode, http.StatusOK)
	kafka.Produce(t, "a", int64(1<<63-1), args{"schema": "a-value"})
	assertEqual(t, string(kafka.Records(t, "a")[0].Decoded), "9223372036854775807")
	fields := []args{{"name": "value", "type": "string"}}
	kafka.Call(t, "register_schema", args{"subject": "b", "schema": args{"type": "record", "name": "B", "fields": fields}}, nil)
	value := json.RawMessage(`{"value":"tea"}`)
	kafka.Produce(t, "b", value, args{"schema": "b", "key": args{"value": "tea"}, "key_schema": "b"})
	kafka.Call(t, "fill", args{"topic": "b", "schema": "b", "records": []args{{"value": value}}}, nil)
	records := kafka.Records(t, "b")
	assertEqual(t, records[0].Key, records[0].Value)
	assertEqual(t, records[1].Value, records[0].Value)
	var untyped []map[string]any
	kafka.Call(t, "records", args{"topic": "a"}, &untyped)
	assertEqual(t, untyped[0]["decoded"], json.Number("9223372036854775807"))
}

func TestADurationIsSentAsSeconds(t *testing.T) {
	err := pykbroker.Start(t).TryCall("wait_for_records", args{"topic": "a", "timeout": time.Millisecond}, nil)
	var failure *pykbroker.Error
	if !errors.As(err, &failure) || failure.Kind != "TimeoutError" || !strings.Contains(err.Error(), "0 of 1 records") {
		t.Fatal(err)
	}
}

func TestTimesGetTheUnitOfTheirName(t *testing.T) {
	kafka, day := pykbroker.Start(t), 24*time.Hour
	kafka.CreateTopic(t, "a", args{"settings": args{"retention.ms": time.Hour, "segment.ms": &day}})
	var topic struct{ Settings map[string]string }
	kafka.Call(t, "describe_topic", args{"topic": "a"}, &topic)
	assertEqual(t, topic.Settings, map[string]string{"retention.ms": "3600000", "segment.ms": "86400000"})
	assertEqual(t, kafka.Produce(t, "a", "tea", args{"timestamp": time.UnixMilli(1234)}).Timestamp, int64(1234))
}

func TestArgumentsThatWouldBeMisreadAreRejected(t *testing.T) {
	kafka := pykbroker.Start(t)
	for problem, given := range map[string]args{
		"retention.bytes: the name has no unit": {"settings": args{"retention.bytes": time.Hour}},
		"timestamp: the name has no unit":       {"timestamp": time.Hour},
		"flush.ms: 1.5ms is not":                {"settings": args{"flush.ms": 1500 * time.Microsecond}},
		"timestamp: the time is not set":        {"timestamp": time.Time{}},
		"timeout: only a timestamp":             {"timeout": time.Now()},
		"records: use pykbroker.Args":           {"records": []struct{ Value []byte }{{}}},
		"value: json: unsupported type":         {"value": func() {}},
	} {
		if err := kafka.TryCall("produce", given, nil); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want %s", err, problem)
		}
	}
}

func TestParallelTestsHaveSeparateKits(t *testing.T) {
	for i := range 40 {
		topic := fmt.Sprint("topic-", i)
		t.Run(topic, func(t *testing.T) {
			kafka := pykbroker.Start(t, pykbroker.Topics(topic))
			t.Parallel()
			runtime.GC() // must not close the program's standard input
			assertEqual(t, kafka.Topics(t), []string{topic})
		})
	}
}

func TestGoroutinesShareAKit(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("a"))
	var writers sync.WaitGroup
	defer writers.Wait()
	for i := range 8 {
		writers.Go(func() {
			if err := kafka.TryCall("produce", args{"topic": "a", "value": i}, nil); err != nil {
				t.Error(err)
			}
		})
	}
	assertEqual(t, len(kafka.WaitForRecords(t, "a", 8, args{"timeout": time.Minute})), 8)
}

func TestKitsAreDeleted(t *testing.T) {
	var own *pykbroker.Kit
	t.Run("own", func(t *testing.T) { own = pykbroker.Start(t) })
	shared, err := pykbroker.StartShared()
	assertEqual(t, err, nil)
	t.Run("shared", func(t *testing.T) { shared.Use(t) })
	assertEqual(t, shared.Topics(t), []string{})
	assertEqual(t, shared.Close(), nil)
	for _, kit := range []*pykbroker.Kit{own, shared.Kit} {
		if err := kit.TryCall("topics", nil, nil); err == nil || !strings.Contains(err.Error(), "there is no kit") {
			t.Error(err)
		}
	}
}

func TestNoGoroutineIsLeft(t *testing.T) {
	t.Run("kit", func(t *testing.T) { pykbroker.Start(t).Produce(t, "a", "tea") })
	stacks := make([]byte, 1<<20)
	for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
		running := string(stacks[:runtime.Stack(stacks, true)])
		if !strings.Contains(running, "net/http.") && !strings.Contains(running, "os/exec.") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(running)
		}
	}
}
