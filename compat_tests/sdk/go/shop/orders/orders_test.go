package orders

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"pykbroker"
)

func checkPublisher(t *testing.T, options ...kgo.Opt) {
	t.Parallel()
	kafka := pykbroker.Start(t, pykbroker.Topics("orders"))
	options = append(options, kgo.SeedBrokers(kafka.Addresses...), kgo.MetadataMinAge(10*time.Millisecond))
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	// The client does not retry every error.
	for attempt := 1; client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr() != nil; attempt++ {
		if attempt == 3 {
			t.Fatal("the order was not written")
		}
	}
	if records := kafka.WaitForRecords(t, "orders", 1); len(records) != 1 {
		t.Fatalf("the order was written %d times", len(records))
	}
}

func TestFirst(t *testing.T) {
	t.Run("it's a subtest", func(t *testing.T) { checkPublisher(t, kgo.DisableIdempotentWrite()) }) // planted bug
	t.Run("idempotent", func(t *testing.T) { checkPublisher(t) })
}

func TestSecond(t *testing.T) { checkPublisher(t) }
