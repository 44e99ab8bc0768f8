package invariant

import (
	"encoding/json"
	"fmt"
)

// A Violation describes which invariant was violated, by which node, and how.
type Violation struct {
	Invariant string // "I1" to "I16", or "L3"
	Node      NodeID // empty if no single node is responsible
	Text      string // one sentence
}

func (v *Violation) Error() string { return v.Invariant + ": " + v.Text }

// broke returns a Violation by s. It formats configurations as JSON, as the node's status does.
func (s *member) broke(invariant, format string, args ...any) error {
	for i, a := range args {
		if conf, is := a.(Configuration); is {
			text, _ := json.Marshal(conf) // cannot fail
			args[i] = string(text)
		}
	}
	return &Violation{Invariant: invariant, Node: s.id, Text: fmt.Sprintf(format, args...)}
}
