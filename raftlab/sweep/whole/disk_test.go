package whole

import (
	"math/rand/v2"

	"coup/cluster/memory"
	"coup/host/pebblefs"
	"coup/raftnode/fsm"
	"coup/raftnode/store"
)

// disk is a node's: either in memory, with the state in the process, or files of Pebble, which have the state, too, as
// the daemon's do.
type disk struct {
	memory *store.Memory // nil for files
	files  *memory.Disk
	random *rand.Rand
	open   *store.Pebble
}

// begin opens what the last process left. The table is nil where the state is in memory.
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

// crash ends the process's use of it: of what was not synced, all, some or nothing is left.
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
