// Runs transactions with franz-go, Sarama or kafka-go, for test/groups/late-requests, which describes the arguments and the output.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

var ctx = context.Background()

type producer struct {
	// transact writes the value in a transaction, and ends that transaction.
	transact func(value string, commit bool) error
	// query sends an unrelated request through the same client.
	query func()
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	open := map[string]func(broker, name string) producer{"franz-go": franz, "Sarama": saramaProducer, "kafka-go": kafkaGo}[os.Args[1]]
	broker, name, concurrent := os.Args[2], os.Args[3], os.Args[5] == "true"
	count, err := strconv.Atoi(os.Args[4])
	must(err)
	for index := 0; index < count; {
		current := open(broker, name)
		running, stop := context.WithCancel(ctx)
		for worker := 0; concurrent && worker < 4; worker++ {
			go func() {
				for running.Err() == nil {
					current.query()
					time.Sleep(time.Duration(rand.Intn(40)) * time.Millisecond)
				}
			}()
		}
		for err = nil; err == nil && index < count; index++ {
			commit := index%2 == 0
			if err = current.transact(strconv.Itoa(index), commit); err != nil {
				fmt.Printf("%d error %q\n", index, err)
			} else {
				fmt.Println(index, map[bool]string{true: "committed", false: "aborted"}[commit])
			}
		}
		stop()
	}
}

// The versions of Kafka 3.7 keep franz-go from using transaction version 2.
func franz(broker, name string) producer {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ClientID(name), kgo.TransactionalID(name), kgo.DefaultProduceTopic(name),
		kgo.MaxVersions(kversion.V3_7_0()))
	must(err)
	return producer{
		query: func() { _ = client.Ping(ctx) },
		transact: func(value string, commit bool) error {
			if err := client.BeginTransaction(); err != nil {
				return err
			}
			if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
				return err
			}
			return client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
		},
	}
}

func saramaProducer(broker, name string) producer {
	config := sarama.NewConfig()
	config.ClientID, config.Producer.Transaction.ID = name, name
	config.Producer.Idempotent, config.Producer.Return.Successes = true, true
	config.Producer.RequiredAcks, config.Net.MaxOpenRequests = sarama.WaitForAll, 1
	client, err := sarama.NewClient([]string{broker}, config)
	must(err)
	sender, err := sarama.NewSyncProducerFromClient(client)
	must(err)
	return producer{
		query: func() { _, _ = client.GetOffset(name, 0, sarama.OffsetNewest) },
		transact: func(value string, commit bool) error {
			if err := sender.BeginTxn(); err != nil {
				return err
			}
			if _, _, err := sender.SendMessage(&sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder(value)}); err != nil {
				return err
			}
			if commit {
				return sender.CommitTxn()
			}
			return sender.AbortTxn()
		},
	}
}

// kafka-go has only the requests of a transaction, on a pool of connections. This application repeats a request whose
// connection has failed, and takes every error code in a transaction for a failure.
func kafkaGo(broker, name string) producer {
	client := &kafka.Client{Addr: kafka.TCP(broker), Transport: &kafka.Transport{ClientID: name}}
	var session *kafka.ProducerSession
	for attempt := 0; session == nil; attempt++ {
		response, err := client.InitProducerID(ctx, &kafka.InitProducerIDRequest{TransactionalID: name, TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1})
		if err == nil {
			err = response.Error
		}
		if err == nil {
			session = response.Producer
		} else if time.Sleep(100 * time.Millisecond); attempt == 100 {
			must(err)
		}
	}
	id, epoch, sequence := session.ProducerID, session.ProducerEpoch, int32(0)
	return producer{
		query: func() {
			_, _ = client.Fetch(ctx, &kafka.FetchRequest{Topic: name, Offset: kafka.LastOffset, MinBytes: 1 << 20, MaxBytes: 1 << 20, MaxWait: 10 * time.Millisecond})
		},
		transact: func(value string, commit bool) error {
			added, err := repeat(func() (*kafka.AddPartitionsToTxnResponse, error) {
				return client.AddPartitionsToTxn(ctx, &kafka.AddPartitionsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch,
					Topics: map[string][]kafka.AddPartitionToTxn{name: {{Partition: 0}}}})
			})
			if err != nil {
				return err
			}
			if err = added.Topics[name][0].Error; err != nil {
				return err
			}

			produced, err := repeat(func() (*kafka.ProduceResponse, error) {
				return client.RawProduce(ctx, &kafka.RawProduceRequest{TransactionalID: name, Topic: name, RequiredAcks: kafka.RequireAll,
					RawRecords: protocol.RawRecordSet{Reader: bytes.NewReader(encodeBatch(session, sequence, value))}})
			})
			if err != nil {
				return err
			}
			if produced.Error != nil {
				return produced.Error
			}
			sequence++

			ended, err := repeat(func() (*kafka.EndTxnResponse, error) {
				return client.EndTxn(ctx, &kafka.EndTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Committed: commit})
			})
			if err != nil {
				return err
			}
			return ended.Error
		},
	}
}

func repeat[Response any](send func() (Response, error)) (Response, error) {
	response, err := send()
	for attempt := 0; err != nil && attempt < 10; attempt++ {
		time.Sleep(50 * time.Millisecond)
		response, err = send()
	}
	return response, err
}

// encodeBatch returns a transactional batch of one record, preceded by its size.
func encodeBatch(session *kafka.ProducerSession, sequence int32, value string) []byte {
	record := kmsg.Record{Value: []byte(value)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{Magic: 2, Attributes: 0x10, FirstTimestamp: now, MaxTimestamp: now, ProducerID: int64(session.ProducerID),
		ProducerEpoch: int16(session.ProducerEpoch), FirstSequence: sequence, NumRecords: 1, Records: record.AppendTo(nil)}
	encoded := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[8:], uint32(len(encoded)-12))
	binary.BigEndian.PutUint32(encoded[17:], crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(encoded))), encoded...)
}
