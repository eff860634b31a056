package mailer

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"pykbroker"
)

// sendMails returns the recipients once the context has ended.
func sendMails(ctx context.Context, client *kgo.Client, skipsDuplicates bool) (sent []string) {
	for ctx.Err() == nil {
		records := client.PollFetches(ctx).Records()
		for _, record := range records {
			if name := string(record.Value); !skipsDuplicates || !slices.Contains(sent, name) {
				sent = append(sent, name)
			}
		}
		// After a failed commit, Kafka delivers the records again.
		_ = client.CommitRecords(ctx, records...)
	}
	return sent
}

func checkMailer(t *testing.T, skipsDuplicates bool) {
	t.Parallel()
	kafka := pykbroker.Start(t, pykbroker.Setting("group.initial.rebalance.delay.ms", "0"))
	kafka.Produce(t, "signups", "ann", pykbroker.Args{"key": "a"})
	kafka.Produce(t, "signups", "bob", pykbroker.Args{"key": "b"})
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addresses...), kgo.ConsumerGroup("mailer"),
		kgo.ConsumeTopics("signups"), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	result := make(chan []string, 1)
	go func() { result <- sendMails(ctx, client, skipsDuplicates) }()
	kafka.WaitUntilConsumed(t, "mailer", pykbroker.Args{"timeout": time.Minute})
	stop()
	if sent := slices.Sorted(slices.Values(<-result)); !slices.Equal(sent, []string{"ann", "bob"}) {
		t.Fatalf("sent mails to %v", sent)
	}
}

// The package orders has tests of the same names, with the bug in the other one.
func TestFirst(t *testing.T)  { checkMailer(t, true) }
func TestSecond(t *testing.T) { checkMailer(t, false) } // planted bug
