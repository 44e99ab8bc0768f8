package conformance_test

import (
	"context"
	"fmt"
	"log"

	"coup/cluster"
	"coup/systems"
	"coup/systems/conformance"
)

// Start one node of your system, and let the kit test your client against it. A correct client has no problems.
func ExampleKit_Problems() {
	var system systems.System // your system, such as a *systems.Server

	kit := conformance.Kit{
		URL: "http://127.0.0.1:4100",
		Connect: func(nodes func() []cluster.Node) (systems.Connection, error) {
			return system.Connect(systems.Settings{}, nodes)
		},
	}
	problems, err := kit.Problems(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, problem := range problems {
		fmt.Println(problem)
	}
}
