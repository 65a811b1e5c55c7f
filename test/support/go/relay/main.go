// A TCP relay on loopback that delays both directions, for kernels without netem.
//
//	relay LISTEN_PORT:TARGET_PORT…
//
// Each line of standard input sets the round-trip time in ms, also for open connections. It exits when its input ends.
// The relay acknowledges data at once, so it models neither TCP's slow start nor its window.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type buffer = [64 << 10]byte

type chunk struct {
	bytes *buffer
	size  int
	due   time.Time
}

var (
	roundTripMs atomic.Int64
	buffers     = sync.Pool{New: func() any { return new(buffer) }}
)

func forward(from, to net.Conn) {
	inFlight := make(chan chunk, 1024)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for next := range inFlight {
			time.Sleep(time.Until(next.due))
			if _, err := to.Write(next.bytes[:next.size]); err != nil {
				from.Close()
			}
			buffers.Put(next.bytes)
		}
	}()
	for {
		bytes := buffers.Get().(*buffer)
		size, err := from.Read(bytes[:])
		if err != nil {
			return
		}
		inFlight <- chunk{bytes, size, time.Now().Add(time.Duration(roundTripMs.Load()) * time.Millisecond / 2)}
	}
}

func serve(port, targetPort string) {
	listener, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		log.Fatal(err)
	}
	for {
		client, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		server, err := net.Dial("tcp", "localhost:"+targetPort)
		if err != nil {
			client.Close()
			continue
		}
		go forward(client, server)
		go forward(server, client)
	}
}

func main() {
	for _, route := range os.Args[1:] {
		port, targetPort, _ := strings.Cut(route, ":")
		go serve(port, targetPort)
	}
	for {
		var ms int64
		if _, err := fmt.Scan(&ms); err != nil {
			return
		}
		roundTripMs.Store(ms)
	}
}
