package pebblefs_test

import (
	"fmt"
	"log"
	"os"

	"github.com/cockroachdb/pebble/v2"

	"coup/host"
	"coup/host/pebblefs"
)

// In a host.Start function, open the database on the disk of the host that the function is given.
func ExampleNew() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	h := host.Real("127.0.0.1", dir, nil)

	db, err := pebble.Open("db", &pebble.Options{FS: pebblefs.New(h.Disk())})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	// With pebble.NoSync, a power loss could destroy this write.
	if err := db.Set([]byte("term"), []byte("7"), pebble.Sync); err != nil {
		log.Fatal(err)
	}
	value, closer, err := db.Get([]byte("term"))
	if err != nil {
		log.Fatal(err)
	}
	defer closer.Close()
	fmt.Printf("%s\n", value)
	// Output: 7
}
