package terminal

import (
	"fmt"
	"strings"

	"coup/history/membership"
	"coup/internal/format"
)

// membership prints each membership request with its outcome, and the leader failures among them. The caller holds
// t.mu.
func (t *Terminal) membership(h *membership.History) {
	if h == nil {
		return
	}
	for _, e := range h.Entries() {
		text := e.Event
		if e.Outcome != "" {
			text += ": " + e.Outcome
		}
		if strings.HasPrefix(e.Client, "admin") {
			text = fmt.Sprintf("%s: %s (%d ms)", e.Client, text, e.Took.Milliseconds())
		}
		t.event(e.At, "member", Dim, format.Readable(text))
	}
}
