package main

import (
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func franzClient(j *job, options ...kgo.Opt) (*kgo.Client, error) {
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)
	return kgo.NewClient(append(options, kgo.SeedBrokers(j.brokers...), kgo.WithLogger(logger))...)
}

func franzProduce(j *job) error {
	client, err := franzClient(j)
	if err != nil {
		return err
	}
	defer client.Close()
	j.keepSending(func(value []byte) error {
		return client.ProduceSync(j, &kgo.Record{Topic: j.topic, Value: value}).FirstErr()
	})
	return nil
}

func franzConsume(j *job) error {
	owned := 0 // The callbacks get only the changes, and never run concurrently.
	release := func(_ context.Context, _ *kgo.Client, removed map[string][]int32) { owned -= len(removed[j.topic]) }
	options := []kgo.Opt{
		kgo.ConsumerGroup(j.group),
		kgo.ConsumeTopics(j.topic),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			owned += len(added[j.topic])
			j.say("assigned", owned)
		}),
		kgo.OnPartitionsLost(release),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, removed map[string][]int32) {
			release(ctx, client, removed)
			if j.commits { // This callback replaces the default one, which commits.
				j.report(client.CommitUncommittedOffsets(ctx))
			}
		}),
	}
	if !j.earliest {
		options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	if !j.commits {
		options = append(options, kgo.DisableAutoCommit())
	}
	client, err := franzClient(j, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for j.Err() == nil {
		fetches := client.PollFetches(j)
		j.report(fetches.Err())
		for _, record := range fetches.Records() {
			if !j.process(record.Offset) {
				again := kgo.EpochOffset{Epoch: record.LeaderEpoch, Offset: record.Offset}
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{j.topic: {record.Partition: again}})
				break
			}
		}
	}
	return nil
}
