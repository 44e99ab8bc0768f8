package proof

import (
	"maps"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// intercepted checks a fault of single connections against what their two ends have acknowledged.
func (v *verifier) intercepted(wanted []nemesis.Evidence) {
	if v.Connections == nil || len(v.Connections.Catches) == 0 {
		return
	}
	disturbed := false
	for _, c := range v.Connections.Catches {
		switch c.Action {
		case cluster.Hold:
			if c.Late > 0 {
				v.contradict("%s is recorded as held, but %d of its bytes have arrived", c.Connection, c.Late)
			}
			disturbed = disturbed || c.Withheld > 0
		case cluster.LoseResponse:
			disturbed = disturbed || c.Passed > 0 && c.Withheld > 0 && c.SenderGone
		case cluster.Reset:
			disturbed = disturbed || c.SenderGone
		}
	}
	if !disturbed {
		v.missing("no connection was seen to lose or delay bytes")
	}
	for _, node := range slices.Sorted(maps.Keys(v.Processes)) {
		if p := v.Processes[node]; slices.Contains(wanted, nemesis.OfDeath) && p.State != "dead" {
			v.contradict("%s is recorded as killed, but its process is %s with pid %d", node, p.State, p.PID)
		}
	}
}

// released checks that no byte that a fault has held can arrive after its healing. Each must have arrived, or belong to
// a connection that no longer exists.
func (v *verifier) released(installed nemesis.Event) {
	if installed.Connections == nil {
		return
	}
	var now []cluster.Catch
	if v.Connections != nil {
		now = v.Connections.Catches
	}
	for _, was := range installed.Connections.Catches {
		same := func(c cluster.Catch) bool { return c.Link == was.Link && c.Connection == was.Connection }
		if !slices.ContainsFunc(now, same) {
			v.missing("the connection %s was not inspected", was.Connection)
			return
		}
	}
	for _, c := range now {
		open := c.Action == cluster.Hold && !c.SenderGone && !c.ReceiverGone
		if !c.Released || open && c.Late < c.Withheld {
			v.contradict("%s is recorded as released, but %d of its bytes are still on their way", c.Connection,
				c.Withheld-c.Late)
			return
		}
	}
}
