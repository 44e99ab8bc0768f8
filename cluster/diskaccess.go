package cluster

import "context"

// ExitExplainer lets a node exit by itself if a fault causes it. For each node it has one user at a
// time.
type ExitExplainer interface {
	// ExpectExit allows the node to exit from now on, if the end of its log contains these words. Then
	// a ExitReporter does not report the exit. Empty words end the permission.
	ExpectExit(node, words string)
	// ExitLine is the log line that explains the node's exit since ExpectExit; empty if there was none.
	ExitLine(node string) string
}

// ExitRecorder is an ExitExplainer that keeps the exits that it allowed.
type ExitRecorder interface {
	// ExpectedDeath returns the node's exit since ExpectExit, with the end of its log. It returns nil if there was none.
	ExpectedDeath(node string) *Death
}

// AnyExit stands for whatever words a node ends with.
const AnyExit = "*"

// DiskAccess can read and change the disk of a node whose process is dead. Files are named by their
// paths in the node's data directory, with slashes. Files of the environment itself are not
// included.
type DiskAccess interface {
	// Files returns all files of a node, with their content.
	Files(ctx context.Context, node string) (map[string][]byte, error)
	// Overwrite replaces the content of an existing file.
	Overwrite(ctx context.Context, node, file string, content []byte) error
	// SetBack replaces all files by an earlier result of Files. The node forgets what it has
	// promised since, so it must be proven to be no member. Node.Wiped counts it. After an error
	// the disk may hold a mix of both.
	SetBack(ctx context.Context, node string, files map[string][]byte) error
	ExitExplainer
	Killer
}

// DiskCopier can also put back all that a dead node had on its disk: files, folders and links, with owners and modes.
type DiskCopier interface {
	DiskAccess
	// Sizes returns how long each file of a node is, and File what one of them holds: all at once may be too much.
	Sizes(ctx context.Context, node string) (map[string]int64, error)
	File(ctx context.Context, node, file string) ([]byte, error)
	// Copy keeps a copy. What the node does from now on need not agree with what it has promised: Node.Wiped counts it.
	Copy(ctx context.Context, node string) error
	// PutBack puts the latest copy in place, once.
	PutBack(ctx context.Context, node string) error
}

// Upgrader can run nodes with another program.
type Upgrader interface {
	// Switch sets what a node runs from its next start: what Upgradable software knows by that name, else the program at
	// that path. Its process must be dead. An empty name means what it ran at first.
	Switch(ctx context.Context, node, to string) error
	// Switched reports whether it was switched to something else than it ran at first.
	Switched(node string) bool
	// Runs returns the SHA-256, in hexadecimal, of the program that the process really runs, or of somebody else's image.
	// If Switch changed the node's arguments, environment or files, the digest covers these, too.
	Runs(ctx context.Context, node string) (string, error)
	// Original returns the path of the program with which the nodes were first started.
	Original() string
	ExitExplainer
	Stopper
	Killer
}
