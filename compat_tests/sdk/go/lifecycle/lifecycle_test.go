package lifecycle

import (
	"os/exec"
	"reflect"
	"syscall"
	"testing"
	"time"

	"pykbroker"
)

func TestPasses(t *testing.T) {
	pykbroker.Start(t).Produce(t, "orders", "tea")
}

func TestFails(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("orders"))
	kafka.Call(t, "fail", pykbroker.Args{"api": "Produce", "error": "NOT_ENOUGH_REPLICAS"}, nil)
	kafka.WaitForRecords(t, "ordres", 1, pykbroker.Args{"timeout": time.Millisecond})
}

func TestLeavesAnOrder(t *testing.T) {
	pykbroker.Start(t).Produce(t, "orders", "coffee")
	t.Fail()
}

func TestIsKilled(t *testing.T) {
	pykbroker.Start(t).Produce(t, "orders", "tea")
	// This child lives as long as the broker. If it inherited the broker's standard input, neither would end.
	child := exec.Command("sh", "-c", `while [ -n "$(ls "$BROKER_DATA")" ]; do sleep 0.1; done`)
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Fatal(syscall.Kill(syscall.Getpid(), syscall.SIGKILL))
}

func TestRecordsOfTheProject(t *testing.T) {
	for _, kafka := range []*pykbroker.Kit{pykbroker.Start(t), pykbroker.Start(t, pykbroker.NoProjectRecords())} {
		topics, times := kafka.Topics(t), []int64{}
		own := []pykbroker.Args{{"value": "tea", "timestamp": time.UnixMilli(2000)}}
		kafka.Call(t, "fill", pykbroker.Args{"topic": "clicks", "records": own}, nil)
		for _, record := range kafka.Records(t, "clicks") {
			times = append(times, record.Timestamp)
		}
		t.Log("found:", topics, times)
	}
}

func TestTraceInASnapshot(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Snapshot("bug.zip"))
	past, before, value := int64(1), int64(0), `{"orderId":4}`
	want := []pykbroker.TracedRecord{{
		Topic: "orders", Timestamp: 1000, FoundIn: []string{"key"}, IsWhole: true,
		Groups: []pykbroker.GroupCommit{{Group: "billing", IsPast: true, Committed: &past}},
	}, {
		Topic: "payments", Timestamp: 1015, GapMs: 15, FoundIn: []string{"orderId"}, Value: &value, IsWhole: true,
		Groups: []pykbroker.GroupCommit{{Group: "shipping", Committed: &before}},
	}}
	if got := kafka.Trace(t, "4"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if got := kafka.Trace(t, "4", pykbroker.Args{"names": []string{"key"}, "exact": true}); !reflect.DeepEqual(got, want[:1]) {
		t.Errorf("got %+v with names", got)
	}
	kafka.ResetOffsets(t, "billing", "orders", "start")
	if got := kafka.Trace(t, "4"); got[0].Groups[0].IsPast {
		t.Errorf("got %+v after a reset", got)
	}
}

func TestProject(t *testing.T) {
	found, ignored := pykbroker.Start(t), pykbroker.Start(t, pykbroker.NoProject())
	named := pykbroker.Start(t, pykbroker.Project("other.toml"))
	t.Log("topics:", found.Topics(t), ignored.Topics(t), named.Topics(t))
}

func TestSchemasOfTheProject(t *testing.T) {
	type order struct {
		ID int64 `json:"id"`
	}
	kafka := pykbroker.Start(t)
	for _, example := range []struct {
		topic  string
		sent   any
		stored string
	}{
		{"orders", order{1}, "\x00\x00\x00\x00\x01\x02"},
		{"orders", map[string]int{"id": 1}, "\x00\x00\x00\x00\x01\x02"},
		{"orders", `{"id":1}`, `{"id":1}`},
		{"orders", []byte(`{"id":1}`), `{"id":1}`},
		{"counts", 7, "\x00\x00\x00\x07"},
		{"counts", "7", "\x00\x00\x00\x07"},
		{"counts", []byte("7"), "7"},
	} {
		if got := string(kafka.Produce(t, example.topic, example.sent).Value); got != example.stored {
			t.Errorf("%#v is stored as %q", example.sent, got)
		}
	}
}
