// Benchnode runs one node of the benchmark store. As "benchnode client" or "benchnode roles-client", it is a client
// program for coup.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"coup/benchmark/canary"
	"coup/benchmark/node"
	"coup/host"
)

func main() {
	var err error
	switch strings.Join(os.Args[1:], " ") {
	case "client":
		err = serveClient(do)
	case "roles-client":
		err = serveClient(doWithRoles, roleRequests...)
	default:
		err = serveNode()
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serveNode() error {
	address := flag.String("address", "127.0.0.1", "address at which the other nodes reach this one")
	peers := flag.String("peers", "", "comma-separated addresses of the founding members; empty for a node that joins")
	data := flag.String("data", ".", "data directory")
	name := flag.String("bug", "", "the bug to switch on (default: none)")
	flag.Parse()
	bug, err := node.ParseBug(*name)
	if err != nil {
		return err
	}
	canaries, err := canary.Connect()
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer cancel()
	founders := strings.FieldsFunc(*peers, func(r rune) bool { return r == ',' })
	stop, err := node.Start(bug, canaries)(host.Real(*address, *data, founders))
	if err != nil {
		return err
	}
	<-ctx.Done()
	stop()
	return nil
}
