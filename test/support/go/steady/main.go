// The clients of bench/steady.ts. All of them use TLS and records of 1 KB.
//
//	steady HOST:PORT,… CA.pem setup|catch-up|import|deploy COUNT [RECORDS_PER_SECOND]
//	steady HOST:PORT,… CA.pem live RECORDS_PER_SECOND
//
// The first form does bulk work with COUNT records or clients. The second prints "ready" once its clients have
// connected, runs until its standard input ends, and prints the p50 and p99 from producer to consumer in ms.
// A latency counts from the time at which its record was due.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	ctx   = context.Background()
	roots = x509.NewCertPool()
	// The limit of the bulk work in records per second; 0 for none.
	bulkRate int
	began    = time.Now()
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}
func must[T any](value T, err error) T { check(err); return value }

func client(options ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.ProducerLinger(5 * time.Millisecond), kgo.DisableClientMetrics(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100 * time.Millisecond)}, options...)...))
}

func send(producer *kgo.Client, topic string, key int, value []byte) {
	producer.Produce(ctx, &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(key)), Value: value}, func(_ *kgo.Record, err error) { check(err) })
}

// Waits until the bulk record with this index is due.
func pace(index int) {
	if bulkRate > 0 && index%100 == 0 {
		time.Sleep(time.Duration(index)*time.Second/time.Duration(bulkRate) - time.Since(began))
	}
}

func fill(topic string, count, size int) {
	producer, value := client(kgo.MaxBufferedBytes(32<<20)), make([]byte, size)
	defer producer.Close()
	for i := range count {
		pace(i)
		send(producer, topic, i, value)
	}
	check(producer.Flush(ctx))
}

func read(consumer *kgo.Client, count int, each func(*kgo.Record)) {
	for count > 0 {
		fetches := consumer.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(each)
		count -= fetches.NumRecords()
	}
}

func live(rate int) {
	producer := client()
	ends := must(kadm.NewClient(producer).ListEndOffsets(ctx, "live"))
	check(ends.Error())
	consumer := client(kgo.ConsumePartitions(ends.KOffsets()))

	var isStopped atomic.Bool
	go func() { must(io.ReadAll(os.Stdin)); isStopped.Store(true) }()

	// Each sent record adds a token, so that the consumer also waits for the slowest records.
	start, sent := time.Now(), make(chan struct{}, 1<<30)
	go func() {
		defer close(sent)
		for i := 0; !isStopped.Load(); i++ {
			due, value := time.Duration(i)*time.Second/time.Duration(rate), make([]byte, 1000)
			time.Sleep(due - time.Since(start))
			binary.BigEndian.PutUint64(value, uint64(due))
			send(producer, "live", i, value)
			sent <- struct{}{}
		}
	}()
	time.AfterFunc(time.Second, func() { fmt.Println("ready") })

	var ms []float64
	unread := 0
	for range sent {
		unread++
		read(consumer, unread, func(record *kgo.Record) {
			unread--
			if due := time.Duration(binary.BigEndian.Uint64(record.Value)); due >= time.Second {
				ms = append(ms, (time.Since(start)-due).Seconds()*1000)
			}
		})
	}
	slices.Sort(ms)
	fmt.Printf("%.1f %.1f\n", ms[len(ms)/2], ms[len(ms)*99/100])
}

var loads = map[string]func(count int){
	"live": live,
	"setup": func(count int) {
		check(must(kadm.NewClient(client()).CreateTopics(ctx, 48, 3, nil, "live", "backlog", "bulk")).Error())
		fill("backlog", count, 1000)
	},
	"catch-up": func(count int) {
		index := 0
		read(client(kgo.ConsumeTopics("backlog")), count, func(*kgo.Record) { index++; pace(min(index, count)) })
	},
	"import": func(count int) { fill("bulk", count, 1000) },
	"deploy": func(count int) {
		var all sync.WaitGroup
		for range count {
			all.Go(func() { fill("bulk", 1, 1000) })
		}
		all.Wait()
	},
}

func main() {
	time.AfterFunc(10*time.Minute, func() { check(fmt.Errorf("timed out")) })
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	if len(os.Args) > 5 {
		bulkRate = must(strconv.Atoi(os.Args[5]))
	}
	loads[os.Args[3]](must(strconv.Atoi(os.Args[4])))
}
