// Command node runs the store of package reservations as a process.
package main

import (
	"flag"
	"log"

	"coup/examples/reservations"
	"coup/host"
)

func main() {
	data := flag.String("data", ".", "directory for the store's file")
	flag.Parse()
	if _, err := reservations.Start(host.Real("localhost", *data, nil)); err != nil {
		log.Fatal(err)
	}
	select {}
}
