// Prints the values that kafka-go's group reader delivers, up to the value "last", and any error that it logs.
// Usage: kafkago BROKER TOPIC MAX_BYTES
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	maxBytes, err := strconv.Atoi(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:     []string{os.Args[1]},
		Topic:       os.Args[2],
		GroupID:     "go-" + os.Args[3],
		MinBytes:    1,
		MaxBytes:    maxBytes,
		MaxWait:     2 * time.Second,
		ErrorLogger: kafka.LoggerFunc(log.Printf),
	})
	for {
		message, err := reader.ReadMessage(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(message.Value))
		if string(message.Value) == "last" {
			return
		}
	}
}
