package durability

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
)

// A State is the content of a file system: every file and directory except the root, by path.
type State map[string]Entry

// An Entry is a file or a directory in a State.
type Entry struct {
	Dir  bool
	Mode fs.FileMode // permissions; 0 if the file system has none, in which case they are not compared
	Data []byte
}

// ReadState reads a whole file system.
func ReadState(root fs.FS) (State, error) {
	state := State{}
	return state, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		entry := Entry{Dir: d.IsDir(), Mode: info.Mode().Perm()}
		if !entry.Dir {
			entry.Data, err = fs.ReadFile(root, path)
		}
		state[path] = entry
		return err
	})
}

// Equal reports whether two states are the same.
func (s State) Equal(other State) bool {
	return maps.EqualFunc(s, other, func(a, b Entry) bool {
		return a.Dir == b.Dir && (a.Mode == b.Mode || a.Mode == 0 || b.Mode == 0) && bytes.Equal(a.Data, b.Data)
	})
}

// String prints one line for each entry, with file contents run-length encoded.
func (s State) String() string {
	if len(s) == 0 {
		return "\t(empty)\n"
	}
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(s)) {
		entry := s[path]
		if entry.Dir {
			path += "/"
		}
		fmt.Fprintf(&text, "\t%s (%o)", path, uint32(entry.Mode))
		for data := entry.Data; len(data) > 0; {
			n := 1
			for n < len(data) && data[n] == data[0] {
				n++
			}
			fmt.Fprintf(&text, " %d*%02x", n, data[0])
			data = data[n:]
		}
		text.WriteByte('\n')
	}
	return text.String()
}
