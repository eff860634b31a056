package main

import (
	"reflect"
	"strings"

	"github.com/segmentio/kafka-go"
)

func kafkaGoProduce(j *job) error {
	// The default transport would share its connections with the other jobs.
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{Addr: kafka.TCP(j.brokers...), Topic: j.topic, Transport: transport}
	j.keepSending(func(value []byte) error { return writer.WriteMessages(j, kafka.Message{Value: value}) })
	return writer.Close()
}

func kafkaGoConsume(j *job) error {
	config := kafka.ReaderConfig{Brokers: j.brokers, Topic: j.topic, GroupID: j.group}
	if !j.earliest {
		config.StartOffset = kafka.LastOffset
	}
	// Only the log shows a Reader's assignment.
	config.Logger = kafka.LoggerFunc(func(format string, values ...any) {
		if strings.HasPrefix(format, "subscribed to topics and partitions") {
			j.say("assigned", reflect.ValueOf(values[0]).Len())
		}
	})
	// A Reader in a group cannot seek, so a failure needs a new one.
	for j.Err() == nil {
		reader := kafka.NewReader(config)
		j.report(readUntilFailure(j, reader))
		j.report(reader.Close())
	}
	return nil
}

func readUntilFailure(j *job, reader *kafka.Reader) error {
	for {
		message, err := reader.FetchMessage(j)
		if err != nil || !j.process(message.Offset) {
			return err
		}
		if j.commits {
			j.report(reader.CommitMessages(j, message))
		}
	}
}
