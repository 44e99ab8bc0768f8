package disktrace

import (
	"context"
	"hash/maphash"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/outside"
)

// The limits of the space that traces and images take, in bytes.
const (
	MaxTrace     = 1 << 30   // for all nodes of a run
	MaxImage     = 512 << 20 // not counting holes and pages of zeros
	MinFreeSpace = 1 << 30   // that must remain for the nodes and the run's results
)

// An Environment is a cluster that has recorded its nodes' disks, and can run nodes on earlier states of them.
type Environment interface {
	outside.Observer // it also sees the nodes in sandboxes
	// TraceUses sets whether nodes that start from now on add to [outside.Write.Use], which slows them down.
	TraceUses(on bool)
	// EndRun kills all nodes and services. It returns a directory for images, which the cluster removes.
	EndRun(ctx context.Context) (dir string, err error)
	// Replay returns a replay of a trace. It takes over dir, which must hold the disk's initial content.
	Replay(t *Trace, dir string) (Replay, error)
	// ChangedWorkDir reports whether a node has changed or removed a file in its working directory after a time, if that
	// is not its data directory. Images lack such files.
	ChangedWorkDir(node string, after time.Time) bool
	// Sandbox returns a place for nodes, which keeps its files in dir. If isolated is false it uses the network of the
	// run, where clients can follow redirects. No other sandbox may have nodes while that one has.
	Sandbox(dir string, isolated bool) (Sandbox, error)
}

// A Replay performs the entries of a trace again.
type Replay interface {
	// Image creates the directory that a crash just before an entry would leave. Positions must not decrease.
	// into is either a new Image with only a Dir, or one that is no longer in use. Its unchanged files are then reused.
	Image(into Image, position int64, c Crash) (Image, error)
	// Close removes the replay's directory.
	Close()
}

// A Crash specifies which unsynced changes survive.
type Crash struct {
	Mode crashpoint.Mode
	// Seed and Syncing apply to the mode Torn. Syncing is the file whose fsync is in progress, or 0.
	Seed, Syncing uint64
}

// An Image is the data directory of a node after a crash.
type Image struct {
	Dir   string
	Files map[string]File // by path, with "." for the directory itself
	Lost  cluster.LostData
	// Copies has a hash for each regular file, of its origin and its state just after it was copied.
	Copies map[string]uint64
}

// A File holds hashes of a file or directory. They do not depend on times.
type File struct {
	Attributes uint64 // type, permissions, owner, size, extended attributes and the target of a symbolic link
	Content    uint64 // the data of a file, or the names in a directory
}

// Reads has the paths of an image that a node has looked up. The value is true if it has also read the content.
type Reads map[string]bool

// Seed is the seed of all hashes of images.
var Seed = maphash.MakeSeed()

// Digest returns a hash of what a node with these reads has seen of the image, or of all of it if reads is nil.
func (i Image) Digest(reads Reads) (digest uint64) {
	add := func(path string, f File) {
		digest += maphash.Comparable(Seed, struct {
			string
			File
		}{path, f})
	}
	if reads == nil {
		for path, f := range i.Files {
			add(path, f)
		}
	}
	for path, content := range reads {
		f := i.Files[path]
		if !content {
			f.Content = 0
		}
		add(path, f)
	}
	return digest
}

// A Sandbox runs nodes on images. They have the addresses and the data paths that they had in the run. Only one
// goroutine may use it at a time, except for Node.
type Sandbox interface {
	// Node returns how clients reach a node.
	Node(id string) cluster.Node
	// Start starts a node on an image, which it changes. starts is how often the node has been started before. If
	// record is not nil, it receives the node's file operations.
	Start(ctx context.Context, l cluster.Launch, starts int, image string, record *Trace) error
	// Kill kills a node, which loses no data. That is no death.
	Kill(ctx context.Context, node string) error
	// Restart starts a node again that has exited.
	Restart(ctx context.Context, node string) error
	// Accepts reports whether a node accepts connections on its client port.
	Accepts(ctx context.Context, node string) bool
	// Busy reports whether a node is computing, or has changed its disk since the last call.
	Busy() bool
	// Deaths returns all exits since the last Stop.
	Deaths() []cluster.Death
	// Stop kills all nodes, and returns what each has done with its image. Their logs remain in nodes/ID/node.log until
	// the next Start.
	Stop(ctx context.Context) (map[string]Usage, error)
	// Close releases the sandbox, which must have no nodes.
	Close() error
}

// Usage describes what a node has done with its image.
type Usage struct {
	Reads       Reads
	Directories map[string]bool // as in crashpoint.Report
}
