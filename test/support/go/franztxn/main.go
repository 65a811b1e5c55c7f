// franz-go in transactions: one that aborts, and a session that copies a topic exactly once, in a group, while brokers may be killed.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 3

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// franz-go gives a request up when two searches for its coordinator in a row are refused, which happens when it picks the killed broker and
// then its seed address. This dialer reports a refusal as a closed connection, which franz-go retries with AlwaysRetryEOF.
var patientDialer = kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
	connection, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil && ctx.Err() == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: io.EOF}
	}
	return connection, err
})

func main() {
	seeds := kgo.SeedBrokers(os.Args[1:len(os.Args)-2]...)
	replicas, err := strconv.Atoi(os.Args[len(os.Args)-2])
	must(err)
	count, err := strconv.Atoi(os.Args[len(os.Args)-1])
	must(err)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(seeds)
	must(err)
	defer client.Close()
	for _, topic := range []string{"franz-source", "franz-copies"} {
		_, err = kadm.NewClient(client).CreateTopic(ctx, partitions, int16(replicas), nil, topic)
		must(err)
	}
	fill(ctx, seeds, count)
	copyAll(ctx, seeds, count)
	check(ctx, seeds, "franz-copies", count)
	fmt.Println("TRANSACTIONS OK")
}

// fill writes the records in two transactions, between them one that is aborted.
func fill(ctx context.Context, seeds kgo.Opt, count int) {
	client, err := kgo.NewClient(seeds, kgo.TransactionalID("franz-filler"), kgo.DefaultProduceTopic("franz-source"))
	must(err)
	defer client.Close()
	write := func(from, to int, end kgo.TransactionEndTry) {
		must(client.BeginTransaction())
		for i := from; i < to; i++ {
			client.Produce(ctx, kgo.StringRecord(strconv.Itoa(i)), func(_ *kgo.Record, err error) { must(err) })
		}
		must(client.Flush(ctx))
		must(client.EndTransaction(ctx, end))
	}
	write(0, count/2, kgo.TryCommit)
	write(count, count+100, kgo.TryAbort)
	write(count/2, count, kgo.TryCommit)
	check(ctx, seeds, "franz-source", count)
}

func copyAll(ctx context.Context, seeds kgo.Opt, count int) {
	session, err := kgo.NewGroupTransactSession(seeds, patientDialer, kgo.AlwaysRetryEOF(), kgo.TransactionalID("franz-copier"), kgo.ConsumerGroup("franz-copy"),
		kgo.ConsumeTopics("franz-source"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(), kgo.DefaultProduceTopic("franz-copies"), kgo.SessionTimeout(6*time.Second), kgo.TransactionTimeout(20*time.Second))
	must(err)
	defer session.Close()
	copied, allowed := 0, 0
	for transactions := 0; copied < count; transactions++ {
		// Each line of the input is the count up to which the copy may go, so that it does not end before the last kill.
		if copied >= allowed {
			if _, err := fmt.Scan(&allowed); err != nil {
				allowed = count
			}
		}
		fetches := session.PollRecords(ctx, 40)
		must(ctx.Err())
		if fetches.NumRecords() == 0 {
			continue
		}
		must(session.Begin())
		failed := false
		fetches.EachRecord(func(record *kgo.Record) {
			session.Produce(ctx, kgo.StringRecord(string(record.Value)), func(_ *kgo.Record, err error) { failed = failed || err != nil })
		})
		must(session.Client().Flush(ctx))
		committed, err := session.End(ctx, kgo.TransactionEndTry(!failed && transactions%5 != 3))
		must(err)
		if committed {
			copied += fetches.NumRecords()
			fmt.Println("copied", copied)
		}
	}
}

// check reads what is committed, to the end: each number below count once.
func check(ctx context.Context, seeds kgo.Opt, topic string, count int) {
	client, err := kgo.NewClient(seeds, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(err)
	defer client.Close()
	seen := make([]bool, count)
	total := 0
	// Control records stand between the last record and the end: what comes late would be a copy too many.
	for quiet := 0; total < count || quiet < 3; {
		poll, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		fetches := client.PollFetches(poll)
		cancel()
		must(ctx.Err())
		if fetches.NumRecords() == 0 {
			quiet++
		} else {
			quiet = 0
		}
		fetches.EachRecord(func(record *kgo.Record) {
			number, err := strconv.Atoi(string(record.Value))
			must(err)
			if number >= count || seen[number] {
				must(fmt.Errorf("%s has record %d again, or it was aborted", topic, number))
			}
			seen[number] = true
			total++
		})
	}
}
