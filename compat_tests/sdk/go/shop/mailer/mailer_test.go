package mailer

import (
	"context"
	"log"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"pykbroker"
)

type mailer struct {
	skipsDuplicates bool
	sent            []string
}

// run keeps polling after a failed commit, and returns once the context has ended.
func (m *mailer) run(ctx context.Context, addresses []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumerGroup("mailer"),
		kgo.ConsumeTopics("signups"), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		records := client.PollFetches(ctx).Records()
		for _, record := range records {
			m.send(string(record.Value))
		}
		if err := client.CommitRecords(ctx, records...); err != nil {
			log.Print(err)
		}
	}
	return nil
}

func (m *mailer) send(name string) {
	if !m.skipsDuplicates || !slices.Contains(m.sent, name) {
		m.sent = append(m.sent, name)
	}
}

func checkMailer(t *testing.T, skipsDuplicates bool) {
	t.Parallel()
	kafka := pykbroker.Start(t, pykbroker.Setting("group.initial.rebalance.delay.ms", "0"))
	kafka.Produce(t, "signups", "ann", pykbroker.Args{"key": "a"})
	kafka.Produce(t, "signups", "bob", pykbroker.Args{"key": "b"})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	service, result := mailer{skipsDuplicates: skipsDuplicates}, make(chan error, 1)
	go func() { result <- service.run(ctx, kafka.Addresses) }()
	kafka.WaitUntilConsumed(t, "mailer", pykbroker.Args{"timeout": time.Minute})
	stop()
	if err := <-result; err != nil {
		t.Fatal(err)
	}
	if sent := slices.Sorted(slices.Values(service.sent)); !slices.Equal(sent, []string{"ann", "bob"}) {
		t.Fatalf("sent mails to %v", sent)
	}
}

// The package orders has tests of the same names, with the bug in the other one.
func TestFirst(t *testing.T)  { checkMailer(t, true) }
func TestSecond(t *testing.T) { checkMailer(t, false) } // planted bug
