package cluster

import (
	"fmt"

	"coup/internal/format"
)

// LostData is what a power failure took.
type LostData struct {
	Appended int64 `json:"appended_bytes,omitempty"`    // cut off from the ends of files
	Pages    int   `json:"overwritten_pages,omitempty"` // of 4 KiB, which hold again what they held before
	Names    int   `json:"names,omitempty"`             // files and folders made, removed and renamed
	// Attributes counts lost truncations and lost changes of modes, owners, times and extended attributes.
	Attributes int `json:"attributes,omitempty"`
}

// Add adds another loss.
func (l *LostData) Add(m LostData) {
	l.Appended, l.Pages, l.Names = l.Appended+m.Appended, l.Pages+m.Pages, l.Names+m.Names
	l.Attributes += m.Attributes
}

func (l LostData) String() string {
	if l == (LostData{}) {
		return "nothing"
	}
	appended, pages := format.Of(int(l.Appended), "appended byte"), format.Of(l.Pages, "overwritten page")
	names := format.Of(l.Names, "name")
	if l.Attributes > 0 {
		return fmt.Sprintf("%s, %s, %s and %s", appended, pages, names, format.Of(l.Attributes, "attribute change"))
	}
	return fmt.Sprintf("%s, %s and %s", appended, pages, names)
}

// LossReporter reports which nodes are lost for good, because their disks are gone or damaged. Such a node
// must refuse to start, and nobody may wait for it.
type LossReporter interface {
	Lost(node string) bool
}

// IsLost reports whether a node is lost for good.
func IsLost(c Cluster, node string) bool {
	l, ok := c.(LossReporter)
	return ok && l.Lost(node)
}
