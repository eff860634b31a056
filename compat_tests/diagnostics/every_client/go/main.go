// Runs producers and consumers of the library that the argument names. ../programs.py describes the commands.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const pause = 500 * time.Millisecond

type job struct {
	context.Context
	name, topic, group string
	brokers            []string
	earliest, commits  bool
	size, failures     int
}

var actions = map[string]map[string]func(*job) error{
	"sarama":   {"produce": saramaProduce, "consume": saramaConsume},
	"kafka-go": {"produce": kafkaGoProduce, "consume": kafkaGoConsume},
	"franz-go": {"produce": franzProduce, "consume": franzConsume},
}

func (j *job) say(event string, detail any) { fmt.Println(j.name, event, detail) }

func (j *job) report(err error) {
	if err != nil && j.Err() == nil {
		j.say("error", err)
	}
}

// process returns whether the application has succeeded with the record.
func (j *job) process(offset int64) bool {
	j.say("got", offset)
	if offset != 1 || j.failures == 0 {
		return true
	}
	j.failures--
	time.Sleep(pause)
	return false
}

func (j *job) keepSending(send func([]byte) error) {
	for ; j.Err() == nil; time.Sleep(pause) {
		value := make([]byte, j.size)
		rand.Read(value)
		if err := send(value); err != nil {
			j.report(err)
		} else {
			j.say("sent", j.size)
		}
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	stops := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		name, action := words[0], words[1]
		if action == "stop" {
			stops[name]()
			continue
		}
		j := &job{name: name, brokers: strings.Split(words[2], ","), topic: words[3]}
		j.Context, stops[name] = context.WithCancel(context.Background())
		if action == "produce" {
			j.size = number(words[4])
		} else {
			j.group, j.earliest, j.commits, j.failures = words[4], words[5] == "earliest", words[6] == "commit", number(words[7])
		}
		go func() {
			j.report(actions[os.Args[1]][action](j))
			j.say("closed", "")
		}()
	}
}
