// Package faultspec defines the records that describe disk, clock and message faults, and the reports of their
// effects. The suite and raftnode exchange these records but must not import each other, so both declare aliases for
// them: package cluster for the suite, and packages bus, failpoint and faultfs for the node.
//
// The JSON form is part of raftnode's failpoint API and of faults.jsonl.
package faultspec

import "time"

// DiskFaults describes the faults of a disk. The zero value is a healthy disk.
type DiskFaults struct {
	// SyncFails makes every fsync fail with EIO. As on Linux, the process can still read what it wrote, but a later
	// successful fsync does not make that data durable.
	SyncFails bool `json:"sync_fails,omitempty"`
	// SyncTakes delays every fsync by this duration. Changing the faults releases a delayed fsync.
	SyncTakes time.Duration `json:"sync_takes_ns,omitempty"`
	// WriteFails makes writes and file creation fail with EIO.
	WriteFails bool `json:"write_fails,omitempty"`
	// ReadFails makes file reads fail with EIO.
	ReadFails bool `json:"read_fails,omitempty"`
	// Room is the number of bytes that can still be written before writes and file creation fail with ENOSPC. A write
	// that crosses the limit is partial, and removing files frees no space. Nil means unlimited.
	Room *int64 `json:"room_bytes,omitempty"`
	// Tear is the seed of a torn write: the next fsync that has unsynced data persists only some sectors, and the
	// process is then killed. Nil means no torn write.
	Tear *uint64 `json:"tear_seed,omitempty"`
	// TearAfter is the number of such fsyncs to skip before the torn one. TearFile restricts it to file names that
	// match this [path.Match] pattern; empty matches every file. raftnode's own failpoints ignore both.
	TearAfter int    `json:"tear_after,omitempty"`
	TearFile  string `json:"tear_file,omitempty"`
}

// DiskCounts counts disk operations since the node started.
type DiskCounts struct {
	Syncs        uint64 `json:"syncs"`         // successful fsyncs
	SyncsDelayed uint64 `json:"syncs_delayed"` // fsyncs delayed by SyncTakes
	SyncsWaiting int    `json:"syncs_waiting"` // delayed fsyncs that have not returned yet
	SyncsFailed  uint64 `json:"syncs_failed"`
	WritesFailed uint64 `json:"writes_failed"`
	BytesRefused uint64 `json:"bytes_refused"` // bytes rejected with ENOSPC
	ReadsFailed  uint64 `json:"reads_failed"`
	// Changes counts the calls that wrote, synced, created, renamed or removed something under the data directory.
	// raftnode's own file system does not count them.
	Changes uint64 `json:"changes,omitempty"`
}

// Add adds the counts of another disk to c.
func (c *DiskCounts) Add(d DiskCounts) {
	c.Changes += d.Changes
	c.Syncs, c.SyncsDelayed, c.SyncsWaiting = c.Syncs+d.Syncs, c.SyncsDelayed+d.SyncsDelayed, c.SyncsWaiting+d.SyncsWaiting
	c.SyncsFailed, c.WritesFailed = c.SyncsFailed+d.SyncsFailed, c.WritesFailed+d.WritesFailed
	c.BytesRefused, c.ReadsFailed = c.BytesRefused+d.BytesRefused, c.ReadsFailed+d.ReadsFailed
}

// DiskReport reports the active disk faults and their effects.
type DiskReport struct {
	Faults DiskFaults `json:"faults"`
	Counts DiskCounts `json:"counts"`
}

// ClockFaults describes the faults of a clock. The zero value is a correct clock.
type ClockFaults struct {
	// Jump moves the clock once, when the fault starts. A negative value moves it backward.
	Jump time.Duration `json:"jump_ns,omitempty"`
	// Rate is the number of seconds that the clock counts per real second. Zero means 1. It must not be negative.
	Rate float64 `json:"rate,omitempty"`
	// Strobe puts the clock ahead by this duration during every other Period, which must then be positive.
	Strobe time.Duration `json:"strobe_ns,omitempty"`
	Period time.Duration `json:"period_ns,omitempty"`
}

// ClockReport reports the active clock faults and the time that the node sees.
type ClockReport struct {
	Faults ClockFaults   `json:"faults"`
	True   time.Duration `json:"true_ns"`   // real time since the node started
	Seen   time.Duration `json:"seen_ns"`   // time since the node started, by its own clock
	Offset time.Duration `json:"offset_ns"` // how far the node's clock is ahead
	Ticks  int           `json:"ticks"`     // Raft ticks counted; raftnode only
}

// MessageFaults describes the faults of the messages that a node sends. Probabilities range from 0 to 1.
type MessageFaults struct {
	Lost  float64 `json:"lost,omitempty"`  // probability that a message is dropped
	Late  float64 `json:"late,omitempty"`  // probability that a message that is not dropped is delayed
	Twice float64 `json:"twice,omitempty"` // probability that a request is delivered again after a delay
	// Longest is the longest delay. Delays are log-uniform from one millisecond to Longest, which must be positive if
	// Late or Twice is.
	Longest time.Duration `json:"longest_ns,omitempty"`
	Seed    uint64        `json:"seed,omitempty"` // seeds all random choices
}

// MessageCounts counts the affected messages since the node started.
type MessageCounts struct {
	Lost    uint64 `json:"lost"`
	Late    uint64 `json:"late"`
	Twice   uint64 `json:"twice"`
	Waiting int    `json:"waiting"` // messages that are being delayed now
}

// MessagesReport reports the active message faults and their effects.
type MessagesReport struct {
	Faults MessageFaults `json:"faults"`
	Counts MessageCounts `json:"counts"`
}

// Failpoints reports the state of a node's disk, clock, messages and failpoint.
type Failpoints struct {
	Disk     DiskReport     `json:"disk"`
	Clock    ClockReport    `json:"clock"`
	Messages MessagesReport `json:"messages"`
	Point    PointReport    `json:"trap"`
	Moments  []Moment       `json:"moments,omitempty"` // the latest events other than fsyncs, oldest first
}
