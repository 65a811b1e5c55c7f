// Prints the values of a topic with franz-go, from its start until as many have come as asked for: BOOTSTRAP TOPIC COUNT.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	count, err := strconv.Atoi(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(os.Args[2]), kgo.ClientID("franz-go"),
		kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for count > 0 {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for _, record := range fetches.Records() {
			fmt.Println(string(record.Value))
			count--
		}
	}
}
