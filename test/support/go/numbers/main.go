// The same as bench/fail-over/Numbers.java, with franz-go. A setting is the name of an option, and a duration.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var settings = map[string]func(time.Duration) kgo.Opt{
	"DialTimeout":            kgo.DialTimeout,
	"MetadataMinAge":         kgo.MetadataMinAge,
	"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead,
	"ProduceRequestTimeout":  func(timeout time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(timeout) },
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	for _, setting := range os.Args[3:] {
		name, value, _ := strings.Cut(setting, "=")
		options = append(options, settings[name](must(time.ParseDuration(value))))
	}
	client := must(kgo.NewClient(options...))

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		number := must(strconv.Atoi(lines.Text()))
		record := &kgo.Record{Topic: os.Args[2], Partition: int32(number % 3), Value: []byte(lines.Text())}
		client.Produce(context.Background(), record, func(stored *kgo.Record, err error) {
			if err != nil {
				fmt.Println(number, err)
			} else {
				fmt.Println(number, stored.Offset)
			}
		})
	}
}
