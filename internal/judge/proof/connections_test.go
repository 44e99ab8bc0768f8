package proof

import (
	"coup/cluster"
	"coup/nemesis"
)

func caught(c cluster.Catch) *nemesis.Connections {
	c.Link, c.Connection = cluster.Link{From: "n1", To: "n2"}, "a>b"
	return &nemesis.Connections{Catches: []cluster.Catch{c}}
}

func init() {
	type edits = map[string]func(install, heal *nemesis.Event)
	lost := cluster.Catch{Action: cluster.LoseResponse, Passed: 5, Withheld: 9, SenderGone: true, Released: true}
	examples = append(examples, example{
		fault: "late-after-restart", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Processes, e.Connections = process("n1", "dead", 0), caught(cluster.Catch{Action: cluster.Hold, Withheld: 9})
		},
		heal: func(e *nemesis.Event) {
			e.Processes = process("n1", "running", 8)
			e.Connections = caught(cluster.Catch{Action: cluster.Hold, Withheld: 9, Late: 9, Released: true})
		},
		lies: edits{
			"no connection was caught":             func(i, _ *nemesis.Event) { i.Connections = nil },
			"no connection was seen to lose":       func(i, _ *nemesis.Event) { i.Connections.Catches[0].Withheld = 0 },
			"but 4 of its bytes have arrived":      func(i, _ *nemesis.Event) { i.Connections.Catches[0].Late = 4 },
			"n1 is recorded as killed":             func(i, _ *nemesis.Event) { i.Processes = process("n1", "running", 7) },
			"the connection a>b was not inspected": func(_, h *nemesis.Event) { h.Connections = nil },
			"5 of its bytes are still on their":    func(_, h *nemesis.Event) { h.Connections.Catches[0].Late = 4 },
			"a>b is recorded as released":          func(_, h *nemesis.Event) { h.Connections.Catches[0].Released = false },
		},
	}, example{
		fault: "lose-response", targets: []string{"n2"},
		install: func(e *nemesis.Event) { e.Connections = caught(lost) },
		heal:    func(e *nemesis.Event) { e.Connections = caught(lost) },
		lies: edits{
			"no connection was seen to lose": func(i, _ *nemesis.Event) { i.Connections.Catches[0].Passed = 0 },
			"no connection was seen to":      func(i, _ *nemesis.Event) { i.Connections.Catches[0].SenderGone = false },
		},
	})
}
