// Package crashpoint names the steps that a program takes on its disk, and stops the program at a chosen one.
//
// A crash point is a call that changes a node's disk, or the first log line after such a call. Its name is the
// operation followed by a pattern in which variable words are replaced by #:
//
//	rename snap/#.tmp to snap/#
//	fsync wal/#.wal (new 1st)
//	log closed old backend file
//
// Points that differ only in a generated name are counted as one class (class.go).
//
// A Watcher runs next to the disk, wherever that is, and decides inside each call whether to block it. Coverage runs in
// coup's main process and decides which points to arm. The package depends on no environment.
//
// The search prefers points that it has not hit yet: renames first, then other calls, then log lines, and the rarest of
// each. Some points occur only by chance, so later attempts stop any node at any point that was never hit. A new build
// of a system first tries the points that no earlier build had, then those never hit, and then those hit longest ago.
//
// If a recovery deletes a directory and no recovery has read a file in it, the calls inside it are not counted, and are
// tried last. couptest.Simulate does not detect such directories.
package crashpoint

import (
	"context"
	"slices"
	"strings"
	"time"
)

// An Op is the first word of a crash point's name.
type Op string

// The operations.
const (
	Create   Op = "create"
	Write    Op = "write"
	Fsync    Op = "fsync" // of a file, including fdatasync
	SyncDir  Op = "syncdir"
	Truncate Op = "truncate"
	Allocate Op = "fallocate"
	Rename   Op = "rename"
	Link     Op = "link" // including symlink
	Unlink   Op = "unlink"
	Mkdir    Op = "mkdir"
	Rmdir    Op = "rmdir"
	Log      Op = "log"
)

// Ops returns all operations.
func Ops() []Op {
	return []Op{Create, Write, Fsync, SyncDir, Truncate, Allocate, Rename, Link, Unlink, Mkdir, Rmdir, Log}
}

// OpOf returns the operation of a crash point or pattern, or "" if it does not start with one.
func OpOf(name string) Op {
	word, _, _ := strings.Cut(name, " ")
	if !slices.Contains(Ops(), Op(word)) {
		return ""
	}
	return Op(word)
}

// A Call is a call that is about to change the disk.
type Call struct {
	Op   Op
	Path string // relative to the data directory, with slashes; empty for a file that has no name
	To   string // the new name in a rename or link
	// SavesNames is set for an Fsync that would also make earlier changes of names durable, by committing the journal.
	SavesNames bool
	// CannotWait is set if time may stop while the call is blocked. The mode Undone then stops the node at once.
	CannotWait bool
}

// A Mode is the action taken against a node at a crash point.
type Mode string

// The modes. A mode that acts after a call lets the node run until its next call, for at most a few milliseconds, so
// that it can still send the responses that the call allowed.
const (
	After   Mode = "after"   // power loss after the call; nothing unsynced survives
	Before  Mode = "before"  // power loss instead of the call; nothing unsynced survives
	Names   Mode = "names"   // power loss after the call; names survive and unsynced data does not
	Torn    Mode = "torn"    // power loss during an fsync or after another call; a random part survives
	Process Mode = "process" // only the process dies after the call, so everything survives
	Later   Mode = "later"   // power loss a little later, whatever the node does meanwhile; nothing unsynced survives
	Undone  Mode = "undone"  // like Later, but calls that would make names durable block until then
	Fail    Mode = "fail"    // the call blocks until the node is disarmed, and then fails with EIO
	Hold    Mode = "hold"    // the call blocks until the node is disarmed, and then proceeds
	Stall   Mode = "stall"   // only this call blocks, until a request releases it; the node's other calls proceed
)

// PowerModes returns the modes in which the node dies.
func PowerModes() []Mode { return []Mode{After, Before, Names, Torn, Process, Later, Undone} }

// Kills reports whether the node dies in this mode.
func (m Mode) Kills() bool { return slices.Contains(PowerModes(), m) }

// A Plan lists the crash points at which a node is stopped. It is used for one hit. The zero Plan stops nowhere.
type Plan struct {
	// Points are armed by their exact names, or by their class names.
	Points map[string]Mode `json:"points,omitempty"`
	// Pattern arms every point that it matches, in PatternMode. See Match.
	Pattern     string `json:"pattern,omitempty"`
	PatternMode Mode   `json:"pattern_mode,omitempty"`
	// New arms every call that is not in Known, by itself or by its class, in the first mode that the search
	// tries for its operation.
	New   bool     `json:"new,omitempty"`
	Known []string `json:"known,omitempty"`
	// NewLines extends New to log lines that are crash points.
	NewLines bool `json:"new_lines,omitempty"`
	// Any, unless empty, is the mode of all other calls whose classes are not in Except.
	Any    Mode            `json:"any,omitempty"`
	Except map[string]bool `json:"except,omitempty"`
	// Skip is how many armed calls pass before one is hit. With Any, it does not apply to Points.
	Skip int `json:"skip,omitempty"`
	// Seed determines which data survives in Torn mode.
	Seed uint64 `json:"seed,omitempty"`
}

// A Hit is a node's report that it reached an armed crash point.
type Hit struct {
	Point string `json:"point"`
	Mode  Mode   `json:"mode"`
	// Seen is the call with its actual paths, or the start of the actual log line.
	Seen string `json:"seen"`
	// Earlier is how often the node had passed the same point because of Plan.Skip.
	Earlier int `json:"earlier,omitempty"`
}

// A Request is sent to a node's Watcher. The first one turns watching on.
type Request struct {
	// Arm, unless nil, replaces the plan and releases a call that is blocked in the mode Fail or Hold.
	Arm *Plan `json:"arm,omitempty"`
	// Release lets a call proceed that is blocked in the mode Stall. A new plan does not.
	Release bool `json:"release,omitempty"`
	// Peek asks for Report.Seen without a new plan, which would reset it.
	Peek bool `json:"peek,omitempty"`
	// Activity asks for Report.Activity.
	Activity bool `json:"activity,omitempty"`
	// Wait is how long to wait for a hit.
	Wait time.Duration `json:"wait_ns,omitempty"`
}

// A Report is the response to a Request.
type Report struct {
	// Hit is the hit of the current plan, or of the plan that the request replaced; nil if there was none.
	Hit *Hit `json:"hit,omitempty"`
	// Seen counts the points reached since the previous request with a plan. Only such requests, and Peek, return it.
	Seen map[string]int `json:"seen,omitempty"`
	// Activity counts the file operations since watching began, by operation and file pattern. Unlike Seen, it is never
	// reset. It omits syncs, which many programs make periodically.
	Activity map[string]int `json:"activity,omitempty"`
	// Released is set if the request has released a stalled call.
	Released bool `json:"released,omitempty"`
	// Dropped counts the points that are missing from Seen because there were too many different ones.
	Dropped int `json:"dropped,omitempty"`
	// Directories describes what the node has done in that time with the directories that an earlier process had left:
	// true for a pattern under which it has read a file, and false for one that it has only removed.
	Directories map[string]bool `json:"directories,omitempty"`
}

// Cluster is implemented by environments that can stop nodes at crash points.
type Cluster interface {
	// CrashPointsPossible returns why the environment cannot see operations of this kind, or nil if it can.
	CrashPointsPossible(Op) error
	// CrashPoints sends a request to a node, whether or not it is running. It does not wait for other actions on the
	// node. After a hit in a mode that kills, the caller must kill the node, which applies the mode's data loss.
	CrashPoints(ctx context.Context, node string, r Request) (Report, error)
}
