// Package durability specifies what a file system may lose in a power loss, and tests file systems against that
// specification with random sequences of operations.
//
// [Model] is the executable form of docs/reference/durability.md. To test a file system, implement [FileSystem] for it
// and call [Run]. The package depends only on the standard library.
package durability

import (
	"fmt"
	"io/fs"
	"strings"
)

const (
	// sectorSize is the unit that a disk writes atomically.
	sectorSize = 512
	// pageSize is the unit in which the kernel tracks unsynced data and allocates blocks.
	pageSize = 4096
	// maxFileSize is the size of the largest file that a Model supports.
	maxFileSize = maxPages * pageSize
	// Handles is the number of files that a sequence can have open at once.
	Handles = 4

	maxPages = 6
)

// The permissions of new files and directories.
const (
	FileMode fs.FileMode = 0o644
	DirMode  fs.FileMode = 0o755
)

// A Kind is a kind of operation. The comment of each says which fields of Op it uses.
type Kind int

// The kinds of operations.
const (
	Open         Kind = iota // open Path as Handle with O_RDWR|O_CREAT and FileMode
	OpenTrunc                // like Open, with O_TRUNC
	OpenSync                 // like Open, with O_SYNC
	OpenDirect               // like Open, with O_DIRECT; writes to Handle then cover whole pages
	Close                    // close Handle
	Write                    // write Op.Data at Offset of Handle
	Truncate                 // set the size of Handle to Length
	Allocate                 // fallocate Length bytes at Offset of Handle
	PunchHole                // deallocate Length bytes at Offset of Handle, keeping the size
	Fsync                    // fsync Handle
	Fdatasync                // fdatasync Handle
	FsyncDir                 // fsync the directory Path
	FdatasyncDir             // fdatasync the directory Path
	Mkdir                    // create the directory Path with DirMode
	Remove                   // remove the file or empty directory Path
	Rename                   // rename the file Path to To, which may be an existing file
	RenameDir                // rename the directory Path to To, which does not exist
	Link                     // create To as a hard link to the file Path
	Chmod                    // set the permissions of Path to Mode
	Syncfs                   // sync the whole file system
	WriteInFsync             // like Write, but it completes while an fsync of Handle is waiting for the device
	FailedFsync              // an fsync of Handle, which has dirty pages, that the device fails
	Restart                  // the process exits, which closes all handles, and starts again without a power loss

	numKinds
)

var kindNames = [numKinds]string{"open", "open-trunc", "open-sync", "open-direct", "close", "write", "truncate",
	"allocate", "punch-hole", "fsync", "fdatasync", "fsync-dir", "fdatasync-dir", "mkdir", "remove", "rename",
	"rename-dir", "link", "chmod", "syncfs", "write-in-fsync", "failed-fsync", "restart"}

func (k Kind) String() string { return kindNames[k] }

// An Op is one operation. Paths are relative to the root of the file system, which is ".", and use slashes.
type Op struct {
	Kind           Kind
	Handle         int // less than Handles
	Path, To       string
	Offset, Length int64
	Mode           fs.FileMode
	Fill           byte // the value of every byte of a Write; never 0, and different for each write of a sequence
}

// Data returns the bytes that a Write writes.
func (o Op) Data() []byte { return []byte(strings.Repeat(string([]byte{o.Fill}), int(o.Length))) }

func (o Op) String() string {
	switch o.Kind {
	case Open, OpenTrunc, OpenSync, OpenDirect:
		return fmt.Sprintf("%v %s as #%d", o.Kind, o.Path, o.Handle)
	case Close, Fsync, Fdatasync, FailedFsync:
		return fmt.Sprintf("%v #%d", o.Kind, o.Handle)
	case Write, WriteInFsync:
		return fmt.Sprintf("%v #%d: %d bytes of %02x at %d", o.Kind, o.Handle, o.Length, o.Fill, o.Offset)
	case Truncate:
		return fmt.Sprintf("truncate #%d to %d", o.Handle, o.Length)
	case Allocate, PunchHole:
		return fmt.Sprintf("%v #%d: %d bytes at %d", o.Kind, o.Handle, o.Length, o.Offset)
	case Rename, RenameDir, Link:
		return fmt.Sprintf("%v %s to %s", o.Kind, o.Path, o.To)
	case Chmod:
		return fmt.Sprintf("chmod %s to %o", o.Path, uint32(o.Mode))
	}
	return strings.TrimSpace(fmt.Sprintf("%v %s", o.Kind, o.Path))
}
