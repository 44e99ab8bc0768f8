package cluster_test

import (
	"context"
	"fmt"
	"log"

	"coup/cluster"
)

// A fault uses a type assertion to find out whether the environment has the capability that it needs. This one cuts
// a link, and then sends probes to verify that the link is down.
func ExamplePartitioner() {
	var c cluster.Cluster // started by an environment, such as package netns
	ctx := context.Background()

	network, ok := c.(cluster.Partitioner)
	if !ok {
		log.Fatal("this environment cannot partition the network")
	}
	links := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}
	if err := network.Cut(ctx, links); err != nil {
		log.Fatal(err)
	}
	defer network.Restore(ctx, links)

	probes, err := network.Probe(ctx, links)
	if err != nil {
		log.Print(err)
		return
	}
	for _, p := range probes {
		fmt.Printf("%s: %d of %d datagrams arrived\n", p.Link, p.Received, p.Sent)
	}
}

// A server that shuts down on SIGINT may exit with code 0 or be terminated by that signal.
func ExampleStop() {
	stop := cluster.Stop{Signal: "INT"}
	for _, code := range []int{0, 1, 130} {
		fmt.Printf("exit code %d is a clean shutdown: %t\n", code, stop.IsCleanExit(code))
	}
	// Output:
	// exit code 0 is a clean shutdown: true
	// exit code 1 is a clean shutdown: false
	// exit code 130 is a clean shutdown: true
}
