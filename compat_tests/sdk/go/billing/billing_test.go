package billing

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"pykbroker"
)

// bill writes a bill for one order, and commits the order unless onError returns false.
func bill(ctx context.Context, addresses []string, onError func(error) bool) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	defer client.Close()
	orders := client.PollRecords(ctx, 1).Records()
	err = client.ProduceSync(ctx, &kgo.Record{Topic: "bills", Value: orders[0].Value}).FirstErr()
	if err != nil && !onError(err) {
		return err
	}
	return client.CommitRecords(ctx, orders...)
}

func start(t *testing.T) *pykbroker.Kit {
	kafka := pykbroker.Start(t, pykbroker.Topics("orders", "bills"))
	kafka.Produce(t, "orders", "tea")
	kafka.Produce(t, "orders", "rum")
	return kafka
}

func check(t *testing.T, onError func(error) bool) {
	kafka, done := start(t), make(chan error)
	go func() { done <- bill(t.Context(), kafka.Addresses, onError) }()
	kafka.WaitForRecords(t, "bills", 1)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestWithoutWait(t *testing.T) {
	if err := bill(t.Context(), start(t).Addresses, func(error) bool { return false }); err != nil {
		t.Fatal(err)
	}
}

// The panic ends the process, so the later tests need another start.
func TestPanics(t *testing.T)   { check(t, func(err error) bool { panic(err) }) }
func TestStops(t *testing.T)    { check(t, func(error) bool { return false }) }
func TestCareless(t *testing.T) { check(t, func(error) bool { return true }) } // planted bug
