// A message broker that crashes on request. Usage: broker BUG NUMBER DIRECTORY THREAD FORMAT
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strconv"
	"sync"
)

type consumer struct{ offset int }

type broker struct {
	mu        sync.Mutex
	consumers map[int]*consumer
	segments  []int
}

func (b *broker) ack(id int)        { b.consumers[id].offset++ }
func (b *broker) lag(id int) int    { return len(b.segments) - b.consumers[id].offset }
func (b *broker) segment(n int) int { return b.segments[n] }
func (b *broker) expire(n int)      { b.segments[n-1] = 0 }
func (b *broker) pause()            { b.mu.Unlock() }
func (b *broker) drain()            { defer b.mu.Unlock() }

func transaction(id int, body func()) {
	defer func() {
		if recover() != nil {
			panic(fmt.Sprintf("transaction %d was left open", id))
		}
	}()
	body()
}

func load(dir string, n int, missing bool) error {
	path := fmt.Sprintf("%s/%08d.meta", dir, n)
	_, err := os.ReadFile(path)
	if !missing {
		err = json.Unmarshal([]byte(`{"base":`), new(any))
	}
	for _, step := range []string{"read " + path, "recover partition " + strconv.Itoa(n), "open the topic catalog",
		"initialize the storage engine", "start the broker"} {
		err = fmt.Errorf("could not %s: %w", step, err)
	}
	return err
}

func main() {
	bug, dir := os.Args[1], os.Args[3]
	n, _ := strconv.Atoi(os.Args[2])
	switch os.Args[5] {
	case "json":
		slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	case "color":
		log.SetPrefix("\x1b[31m")
	}
	slog.Warn("peer is unreachable", "peer", "n2", "err", "connection refused")
	b := &broker{segments: make([]int, n/2)}
	serve := func() {
		switch bug {
		case "ack":
			b.ack(n)
		case "lag":
			fmt.Println(b.lag(n))
		case "segment":
			fmt.Println(b.segment(n))
		case "expire":
			b.expire(n)
		case "pause":
			b.pause()
		case "drain":
			b.drain()
		case "commit":
			transaction(n, func() { b.consumers[n] = nil })
		case "balance":
			transaction(n, func() { fmt.Println(n / len(b.consumers)) })
		default:
			slog.Error("shutting down", "err", load(dir, n, bug == "missing"))
			os.Exit(1)
		}
	}
	if os.Args[4] == "worker" {
		go serve()
		select {}
	}
	serve()
}
