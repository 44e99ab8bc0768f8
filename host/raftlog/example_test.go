package raftlog_test

import (
	"errors"
	"fmt"
	"log"
	"os"

	"coup/host"
	"coup/host/raftlog"
)

// Storing an entry at an existing index replaces the log from that index on, as when a new leader overwrites a
// follower's uncommitted entries.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	type entry struct{ Index, Term uint64 } // with hashicorp/raft, use raft.Log
	store, err := raftlog.Open(host.Real("127.0.0.1", dir, nil), "raft.log",
		func(e *entry) uint64 { return e.Index }, errors.New("no such entry"))
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	if err := store.StoreLogs([]*entry{{1, 1}, {2, 1}, {3, 1}}); err != nil {
		log.Fatal(err)
	}
	if err := store.StoreLog(&entry{Index: 2, Term: 2}); err != nil {
		log.Fatal(err)
	}
	for index := uint64(1); index <= 3; index++ {
		var e entry
		if err := store.GetLog(index, &e); err != nil {
			fmt.Printf("%d: %v\n", index, err)
			continue
		}
		fmt.Printf("%d: term %d\n", index, e.Term)
	}
	// Output:
	// 1: term 1
	// 2: term 2
	// 3: no such entry
}
