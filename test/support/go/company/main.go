// What a company's cluster does besides moving bytes: the loads of bench/company.ts.
//
//	company HOST:PORT,… LOAD ROUND
//
// prints the load's seconds, and the longest wait of another producer in ms. `topics` comes first in a round, `delete` last.
// COMPANY_TOPICS is the number of topics, and COMPANY_CA the certificate of brokers with TLS.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each topic has 3 partitions.
var topicCount = must(strconv.Atoi(cmp.Or(os.Getenv("COMPANY_TOPICS"), "1000")))

var (
	ctx   = context.Background()
	round string
	admin *kadm.Client
)

func check(err error) {
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}
func must[T any](value T, err error) T { check(err); return value }

func client(options ...kgo.Opt) *kgo.Client {
	if file := os.Getenv("COMPANY_CA"); file != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(file)))
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	return must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ProducerLinger(0), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100 * time.Millisecond)}, options...)...))
}

func parallel(count int, work func(i int)) {
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() { work(i) })
	}
	all.Wait()
}

func topics() (names []string) {
	for i := range topicCount {
		names = append(names, fmt.Sprintf("team%d.events.%s-%d", i%40, round, i))
	}
	return
}

func awaitLogs(names ...string) {
	for {
		if ends, err := admin.ListEndOffsets(ctx, names...); err == nil && ends.Error() == nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func create(name string, partitions int32, settings map[string]*string) string {
	name += "-" + round
	must(admin.CreateTopic(ctx, partitions, -1, settings, name))
	awaitLogs(name)
	return name
}

func event(topic string, key int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "customer-%d", key),
		Value: fmt.Appendf(nil, `{"order":%d,"state":"paid","total":%d,"trace":"%x","currency":"EUR"}`, key, rand.Intn(9999), rand.Int63())}
}

func fill(count int, record func(i int) *kgo.Record, options ...kgo.Opt) {
	producer := client(options...)
	for i := range count {
		producer.Produce(ctx, record(i), func(_ *kgo.Record, err error) { check(err) })
	}
	check(producer.Flush(ctx))
	producer.Close()
}

func read(consumer *kgo.Client, count int) {
	for count > 0 {
		fetches := consumer.PollFetches(ctx)
		check(fetches.Err())
		count -= fetches.NumRecords()
	}
}

func compressed(name string, codec kgo.CompressionCodec) func() {
	return func() {
		topic := create(name, 24, nil)
		fill(600_000, func(i int) *kgo.Record { return event(topic, i) }, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(4096))
	}
}

var loads = map[string]func(){
	"topics": func() {
		names := topics()
		parallel(10, func(worker int) {
			for i := worker; i < topicCount; i += 10 {
				must(admin.CreateTopic(ctx, 3, -1, nil, names[i]))
			}
		})
		awaitLogs(names...)
	},
	"wide-produce": func() {
		names := topics()
		fill(400_000, func(i int) *kgo.Record { return event(names[i%topicCount], i) })
	},
	"wide-consume": func() {
		parallel(5, func(int) { read(client(kgo.ConsumeTopics(topics()...)), 400_000) })
	},
	"wide-tail": func() { // a sink that follows all topics, of which one is busy
		names := topics()
		consumer, producer := client(kgo.ConsumeTopics(names...)), client()
		read(consumer, 400_000)
		for i := range 500 {
			check(producer.ProduceSync(ctx, event(names[0], i)).FirstErr())
			read(consumer, 1)
		}
	},
	"metadata": func() {
		parallel(10, func(int) {
			asker := client()
			for range 50 {
				must(kmsg.NewPtrMetadataRequest().RequestWith(ctx, asker))
			}
		})
	},
	"exporter": func() {
		for range 100 {
			check(must(admin.ListEndOffsets(ctx, topics()...)).Error())
		}
	},
	"commits": func() {
		names := topics()
		parallel(50, func(worker int) {
			committer := kadm.NewClient(client())
			for i := range 600 {
				var offsets kadm.Offsets
				for p := range 6 {
					offsets.AddOffset(names[(worker+p/3)%topicCount], int32(p%3), int64(i), -1)
				}
				check(committer.CommitAllOffsets(ctx, fmt.Sprint("service-", round, "-", worker, "-", i%20), offsets))
			}
		})
	},
	"transactions": func() {
		topic := create("transactions", 12, nil)
		parallel(32, func(worker int) {
			producer := client(kgo.TransactionalID(fmt.Sprint(topic, "-", worker)))
			for i := range 150 {
				check(producer.BeginTransaction())
				check(producer.ProduceSync(ctx, event(topic, i), event(topic, i+1000), event(topic, i+2000)).FirstErr())
				check(producer.EndTransaction(ctx, i%10 != 0))
			}
		})
		read(client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 32*135*3)
	},
	"fan-out": func() {
		topic, producer := create("fan-out", 6, nil), client()
		var consumers []*kgo.Client
		for range 100 {
			consumers = append(consumers, client(kgo.ConsumeTopics(topic)))
		}
		for i := range 300 {
			check(producer.ProduceSync(ctx, event(topic, i)).FirstErr())
			parallel(100, func(c int) { read(consumers[c], 1) })
		}
	},
	"short-lived": func() { // PHP or serverless: a client for each record
		topic := create("short-lived", 3, nil)
		parallel(20, func(int) {
			for i := range 75 {
				producer := client()
				check(producer.ProduceSync(ctx, event(topic, i)).FirstErr())
				producer.Close()
			}
		})
	},
	"zstd": compressed("zstd", kgo.ZstdCompression()),
	"gzip": compressed("gzip", kgo.GzipCompression()),
	"queue": func() {
		topic := create("queue", 4, nil)
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 32, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}}
		check(kerr.ErrorForCode(must(request.RequestWith(ctx, client())).Resources[0].ErrorCode))
		fill(200_000, func(i int) *kgo.Record { return event(topic, i) }, kgo.ProducerBatchMaxBytes(1024))
		var done atomic.Int64
		working, finish := context.WithCancel(ctx)
		defer finish()
		parallel(8, func(int) {
			worker := client(kgo.ShareGroup(topic), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(20))
			for done.Add(int64(worker.PollFetches(working).NumRecords())) < 200_000 {
			}
			finish()
		})
	},
	"compaction": func() {
		topic := create("compaction", 1, map[string]*string{"segment.bytes": new("16777216")})
		fill(3_000_000, func(i int) *kgo.Record { return event(topic, rand.Intn(1_000_000)) }, kgo.ProducerBatchMaxBytes(16384))
		size := func() (sum int64) {
			must(admin.DescribeAllLogDirs(ctx, kadm.TopicsSet{topic: {0: {}}})).Each(func(dir kadm.DescribedLogDir) { sum += dir.Size() })
			return
		}
		before := size()
		must(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, topic))
		for size() > before*2/5 {
			time.Sleep(200 * time.Millisecond)
		}
	},
	"idle": func() { time.Sleep(5 * time.Second) },
	"delete": func() {
		check(must(admin.DeleteTopics(ctx, topics()...)).Error())
		admin.DeleteTopic(ctx, "compaction-"+round) // exists unless that load was left out
		time.Sleep(5 * time.Second)
	},
}

func main() {
	round, admin = os.Args[3], kadm.NewClient(client())
	admin.SetTimeoutMillis(60_000)
	time.AfterFunc(180*time.Second, func() { check(context.DeadlineExceeded) })
	admin.CreateTopic(ctx, 1, -1, nil, "other") // exists after the first run
	awaitLogs("other")
	other := client()
	check(other.ProduceSync(ctx, event("other", 0)).FirstErr())
	var longest atomic.Int64
	go func() {
		for range time.Tick(20 * time.Millisecond) {
			start := time.Now()
			check(other.ProduceSync(ctx, event("other", 0)).FirstErr())
			longest.Store(max(longest.Load(), time.Since(start).Milliseconds()))
		}
	}()
	start := time.Now()
	loads[os.Args[2]]()
	fmt.Printf("%.2f %d\n", time.Since(start).Seconds(), longest.Load())
}
