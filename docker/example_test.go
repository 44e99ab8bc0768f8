package docker_test

import (
	"context"
	"fmt"
	"log"

	"coup/docker"
)

// Before you start a cluster, find out what the Docker daemon supports. The output depends on the machine.
func ExampleEnvironment_Capabilities() {
	ctx := context.Background()
	if err := docker.Ping(ctx); err != nil {
		log.Fatal(err)
	}
	for _, c := range (docker.Environment{}).Capabilities(ctx) {
		fmt.Println(c.Name, c.OK, c.Detail)
	}
}

// A dry run lists what killed runs have left behind, without removing it. It needs a Docker daemon.
func ExampleEnvironment_Clean() {
	leftovers, err := docker.Environment{}.Clean(context.Background(), docker.CleanOptions{DryRun: true})
	if err != nil {
		log.Fatal(err)
	}
	for _, leftover := range leftovers {
		fmt.Println(leftover)
	}
}
