package main

import (
	"time"

	"github.com/IBM/sarama"
)

func saramaProduce(j *job) error {
	producer, err := sarama.NewSyncProducer(j.brokers, nil)
	if err != nil {
		return err
	}
	j.keepSending(func(value []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: j.topic, Value: sarama.ByteEncoder(value)})
		return err
	})
	return producer.Close()
}

func saramaConsume(j *job) error {
	config := sarama.NewConfig()
	if j.earliest {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	group, err := sarama.NewConsumerGroup(j.brokers, j.group, config)
	if err != nil {
		return err
	}
	for j.Err() == nil {
		if err := group.Consume(j, []string{j.topic}, handler{j}); err != nil {
			j.report(err)
			time.Sleep(pause)
		}
	}
	return group.Close()
}

type handler struct{ *job }

func (h handler) Setup(session sarama.ConsumerGroupSession) error {
	h.say("assigned", len(session.Claims()[h.topic]))
	return nil
}

func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		if !h.process(message.Offset) {
			break // This ends the session, and the next one starts at the committed offset.
		}
		if h.commits {
			session.MarkMessage(message, "")
		}
	}
	return nil
}
