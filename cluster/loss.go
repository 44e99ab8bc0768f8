package cluster

import (
	"fmt"
	"reflect"
	"strings"

	"coup/internal/format"
)

// LostData describes the unsynced data that a node lost in a power loss.
type LostData struct {
	Appended int64 `json:"appended_bytes,omitempty"`    // bytes lost from the ends of files
	Pages    int   `json:"overwritten_pages,omitempty"` // 4 KiB pages that reverted to their earlier content
	Names    int   `json:"names,omitempty"`             // lost creations, removals and renames of files and directories
	// Attributes counts lost truncations and lost changes of modes, owners, times and extended attributes.
	Attributes int `json:"attributes,omitempty"`
	// TornPages counts the pages that kept only some of their unsynced sectors. It is 0 under the posix rules.
	TornPages int `json:"torn_pages,omitempty"`
	// Files lists the effects on single files, starting with the file that was changed last. MoreFiles counts those
	// that did not fit.
	Files     []LostFile `json:"files,omitempty"`
	MoreFiles int        `json:"more_files,omitempty"`
	// UnseenSyncs means that the node may have synced this data: coup could not follow its calls of sync and
	// syncfs.
	UnseenSyncs bool `json:"unseen_syncs,omitempty"`
}

// IsZero reports whether nothing was lost.
func (l LostData) IsZero() bool { return reflect.ValueOf(l).IsZero() }

// Add adds the counts and the files of m to l.
func (l *LostData) Add(m LostData) {
	l.Appended, l.Pages, l.Names = l.Appended+m.Appended, l.Pages+m.Pages, l.Names+m.Names
	l.Attributes, l.MoreFiles = l.Attributes+m.Attributes, l.MoreFiles+m.MoreFiles
	l.TornPages += m.TornPages
	l.UnseenSyncs = l.UnseenSyncs || m.UnseenSyncs
	for _, f := range m.Files {
		l.AddFile(f)
	}
}

func (l LostData) String() string {
	var parts []string
	add := func(count int, thing string) {
		if count > 0 {
			parts = append(parts, format.Of(count, thing))
		}
	}
	add(int(l.Appended), "appended byte")
	add(l.Pages, "overwritten page")
	add(l.Names, "directory change")
	add(l.Attributes, "attribute change")
	switch {
	case l.IsZero():
		return "nothing"
	case len(parts) == 0:
		return "unsynced changes"
	}
	return format.List(parts)
}

// A LossReporter reports which nodes are permanently lost because their disks are gone or damaged. Such a node must
// refuse to start, and callers must not wait for it.
type LossReporter interface {
	Lost(node string) bool
}

// IsLost reports whether a node is permanently lost.
func IsLost(c Cluster, node string) bool {
	l, ok := c.(LossReporter)
	return ok && l.Lost(node)
}

const lossFailed = "its unsynced data could not be discarded"

// LossError returns the error of a kill that ended the process, but failed with err to simulate the power loss. It
// returns nil if err is nil.
func LossError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", lossFailed, err)
}

// IsLossError reports whether err contains a LossError. It compares text, since err may come from another machine.
func IsLossError(err error) bool { return err != nil && strings.Contains(err.Error(), lossFailed) }
