package whole

import (
	"math/rand/v2"

	"coup/cluster/memory"
	"coup/host/pebblefs"
	"coup/raftnode/fsm"
	"coup/raftnode/store"
)

// A disk is a node's storage. It is either in memory, with the state machine kept in the process, or a set of Pebble
// files that also hold the state machine, as in the daemon.
type disk struct {
	memory *store.Memory // nil for files
	files  *memory.Disk
	random *rand.Rand
	open   store.Pebble
}

// begin opens the data that the previous process left. The table is nil if the state machine is in memory.
func (d *disk) begin() (store.Store, fsm.Table, error) {
	if d.memory != nil {
		return d.memory, nil, nil
	}
	var err error
	if d.open, err = store.OpenPebble("data", pebblefs.New(d.files), nil); err != nil {
		return nil, nil, err
	}
	table, err := d.open.State()
	return d.open, table, err
}

// crash simulates a power loss: all, some or none of the unsynced data survives.
func (d *disk) crash() error {
	if d.memory != nil {
		d.memory = d.memory.Clone()
		return nil
	}
	left, _ := d.files.AfterPowerLoss(d.random)
	err := d.open.Close()
	d.files = left
	return err
}
