package faultfs_test

import (
	"fmt"
	"log"

	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/raftnode/faultfs"
)

// The base file system holds what would survive if the process were killed. It receives a write only at the next fsync.
func ExampleNew() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	base := vfs.NewMem()
	printDurableSize := func() {
		info, err := base.Stat("log")
		check(err)
		fmt.Println(info.Size(), "bytes are durable")
	}
	file, err := faultfs.New(base).Create("log", vfs.WriteCategoryUnspecified)
	check(err)
	defer file.Close()

	_, err = file.Write([]byte("entry"))
	check(err)
	printDurableSize()
	check(file.Sync())
	printDurableSize()
	// Output:
	// 0 bytes are durable
	// 5 bytes are durable
}
