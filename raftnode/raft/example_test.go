package raft_test

import (
	"fmt"
	"log"

	"coup/raftnode/raft"
	"coup/raftnode/raft/quorum"
	"coup/raftnode/store"
)

// A driver passes in ticks, messages and commands, and then does the work that Ready returns, in order. This example
// drives a single-node cluster, so there are no messages to send.
func Example() {
	disk := store.NewMemory()
	first := raft.Base{Configuration: raft.Configuration{Voters: quorum.NewMajority(raft.NodeID("n1"))}}
	if err := disk.Bootstrap(first); err != nil {
		log.Fatal(err)
	}
	core, err := raft.New(raft.Config{ID: "n1", Storage: disk, Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	work := func() {
		for {
			ready, err := core.Ready()
			if err != nil {
				log.Fatal(err) // the node must stop
			}
			if ready.Empty() {
				return
			}
			// ready.Early may be sent at any time; ready.Messages only after this write.
			if err := disk.Save(ready.HardState, ready.Entries); err != nil {
				log.Fatal(err)
			}
			for _, entry := range ready.Committed {
				if entry.Type == raft.EntryCommand {
					fmt.Printf("apply %q\n", entry.Data)
				}
			}
			core.Advance()
		}
	}
	for core.Leader() != "n1" {
		core.Tick()
		work()
	}
	if _, _, err := core.Propose([]byte("x = 1")); err != nil {
		log.Fatal(err)
	}
	work()
	// Output: apply "x = 1"
}
