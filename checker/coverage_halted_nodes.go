package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// awake holds the nemesis to its proofs: a node that a fault kept dead or frozen answers nobody who asked meanwhile.
// Where one did, the fault was not in force, and what was covered under it proves nothing. An answer to a question from
// before may have been on its way.
func awake(evidence Evidence) (found []string) {
	for _, f := range evidence.Faults {
		if f.Attempt != Installed || len(f.Halted) == 0 {
			continue
		}
		meanwhile := func(node string, asked, at time.Duration) bool {
			return asked > f.From && at < f.To && slices.Contains(f.Halted, node)
		}
		node, at, advice := "", Never, ""
		for _, op := range evidence.Ops {
			if op.Return < at && heard(op) && meanwhile(op.Node, op.Invoke, op.Return) {
				node, at, advice = op.Node, op.Return, ""
				if op.Term == 0 {
					advice = " If the client asked another node, it must say which."
				}
			}
		}
		for _, o := range evidence.Observations {
			if o.Time < at && speaks(o) && meanwhile(o.Node, o.Asked, o.Time) {
				node, at, advice = o.Node, o.Time, ""
			}
		}
		if node != "" {
			found = append(found,
				fmt.Sprintf("%s answered at %s, although %s had stopped it at %s: the fault was not in force.%s",
					node, clock(at), f.Name, clock(f.From), advice))
		}
	}
	return found
}

// heard reports whether only a living node can have said this to a client. A client can give back a lock or a session
// by closing its connection, which needs nobody; and of a watch that stays open it has what was told before.
func heard(op history.Op) bool {
	switch {
	case op.Outcome == history.OK:
		return op.Term > 0 || op.F != history.Release && op.F != history.Watch
	case op.Outcome == history.Fail:
		return strings.HasPrefix(op.Error, history.ErrorMismatch)
	}
	return false
}

// speaks reports whether the node itself said something. A connection alone is no sign of life: the kernel accepts it
// for a frozen node, and an engine's proxy for a dead one.
func speaks(o Observation) bool {
	return o.Error == "" && (o.Term > 0 || o.Role != "" || o.Leader != "")
}
