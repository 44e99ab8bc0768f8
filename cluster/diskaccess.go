package cluster

import "context"

// An ExitExplainer lets a fault declare that it may cause a node to exit, so that the exit can be excused.
// Only one caller at a time may use it for a given node.
type ExitExplainer interface {
	// ExpectExit allows the node to exit from now on, provided that the tail of its log contains words. An ExitReporter
	// does not report such an exit. Passing an empty string withdraws the permission.
	ExpectExit(node, words string)
	// ExitLine returns the log line that explains the node's exit since ExpectExit, or "" if there was no such exit.
	ExitLine(node string) string
}

// An ExitRecorder is an ExitExplainer that records the exits that it allowed.
type ExitRecorder interface {
	// ExpectedDeath returns the node's exit since ExpectExit, with the tail of its log, or nil if there was none.
	ExpectedDeath(node string) *Death
}

// AnyExit can be passed to ExpectExit to allow an exit regardless of what the node logs.
const AnyExit = "*"

// DiskAccess can read and modify the disk of a node whose process is dead. File names are slash-separated paths
// relative to the node's data directory. The environment's own files are excluded.
type DiskAccess interface {
	// Files returns the contents of all of a node's files, by name.
	Files(ctx context.Context, node string) (map[string][]byte, error)
	// Overwrite replaces the content of an existing file.
	Overwrite(ctx context.Context, node, file string, content []byte) error
	// SetBack rolls the disk back to an earlier result of Files. The node forgets the votes and writes that it has
	// acknowledged since, so the caller must first verify that it is no longer a member. SetBack increments Node.Wiped.
	// After an error, the disk may hold a mix of both versions.
	SetBack(ctx context.Context, node string, files map[string][]byte) error
	ExitExplainer
	Killer
}

// A DiskCopier can also back up and restore the entire disk of a dead node: files, directories and links, with their
// owners and modes.
type DiskCopier interface {
	DiskAccess
	// Sizes returns the size of each of a node's files, and File returns the content of one. Use them instead of Files
	// if the data may be too large to read at once.
	Sizes(ctx context.Context, node string) (map[string]int64, error)
	File(ctx context.Context, node, file string) ([]byte, error)
	// Copy saves a copy of the disk. It increments Node.Wiped, because from this point on the node may forget what it
	// acknowledges.
	Copy(ctx context.Context, node string) error
	// PutBack restores the latest copy. Each copy can be restored only once.
	PutBack(ctx context.Context, node string) error
}

// An Upgrader can switch nodes to a different program.
type Upgrader interface {
	// Switch selects the program that a node runs from its next start. The node's process must be dead. to is a name
	// that the Upgradable software recognizes, or else the path of a program. An empty string selects the original
	// program.
	Switch(ctx context.Context, node, to string) error
	// Switched reports whether the node is set to run something other than its original program.
	Switched(node string) bool
	// Runs returns the hexadecimal SHA-256 digest of the program that the process is actually running, or of its image
	// if that is a third-party image. If Switch changed the node's arguments, environment or files, the digest covers
	// those too.
	Runs(ctx context.Context, node string) (string, error)
	// Original returns the path of the program with which the nodes were first started.
	Original() string
	ExitExplainer
	Stopper
	Killer
}
