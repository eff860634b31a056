// Starts franz-go's kfake on request, so that a cluster starts in a warm process, as it does in a Go test.
//
// The input line "TOPIC PARTITIONS" starts a cluster and prints its address. The next line stops it.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
)

func main() {
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		var topic string
		var partitions int32
		if _, err := fmt.Sscan(input.Text(), &topic, &partitions); err != nil {
			log.Fatal(err)
		}
		cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topic))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(cluster.ListenAddrs()[0])
		input.Scan()
		cluster.Close()
		fmt.Println("stopped")
	}
}
