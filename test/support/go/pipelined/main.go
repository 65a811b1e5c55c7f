// franz-go or sarama sends 0 to 9 to each of 12 partitions without waiting for responses, and prints how many records failed.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

type producer struct {
	begin, commit func() error
	send          func(partition int32, value string)
}

var (
	pending sync.WaitGroup
	failed  atomic.Int32
)

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func onResult(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		failed.Add(1)
	}
	pending.Done()
}

func newFranz(server, topic string, isTransactional bool) producer {
	options := []kgo.Opt{
		kgo.SeedBrokers(server), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(100 * time.Millisecond),
	}
	if isTransactional {
		options = append(options, kgo.TransactionalID(topic))
	}
	client, err := kgo.NewClient(options...)
	must(err)
	return producer{
		begin:  client.BeginTransaction,
		commit: func() error { return client.EndTransaction(context.Background(), kgo.TryCommit) },
		send: func(partition int32, value string) {
			record := &kgo.Record{Partition: partition, Value: []byte(value)}
			client.Produce(context.Background(), record, func(_ *kgo.Record, err error) { onResult(err) })
		},
	}
}

func newSarama(server, topic string, isTransactional bool) producer {
	config := sarama.NewConfig()
	config.Version = sarama.V4_0_0_0
	// sarama requires this of an idempotent producer.
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	if isTransactional {
		config.Producer.Transaction.ID = topic
	}
	client, err := sarama.NewAsyncProducer([]string{server}, config)
	must(err)
	go func() {
		for {
			select {
			case <-client.Successes():
				onResult(nil)
			case err := <-client.Errors():
				onResult(err)
			}
		}
	}()
	return producer{
		begin:  client.BeginTxn,
		commit: client.CommitTxn,
		send: func(partition int32, value string) {
			client.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)}
		},
	}
}

func main() {
	create := map[string]func(string, string, bool) producer{"franz": newFranz, "sarama": newSarama}[os.Args[1]]
	isTransactional := os.Args[4] == "transactions"
	client := create(os.Args[2], os.Args[3], isTransactional)
	for partition := range int32(12) {
		if isTransactional {
			must(client.begin())
		}
		for value := range 10 {
			pending.Add(1)
			client.send(partition, strconv.Itoa(value))
			time.Sleep(15 * time.Millisecond)
		}
		pending.Wait()
		if isTransactional {
			must(client.commit())
		}
	}
	fmt.Println(failed.Load())
}
