package proof

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	_ "coup/systems/raftnode/faults" // some examples use raftnode's faults
)

// An example is a fault with valid evidence, and ways to invalidate that evidence.
type example struct {
	fault   string
	targets []string
	install func(*nemesis.Event)
	heal    func(*nemesis.Event)
	// lies holds edits to the evidence, keyed by part of the doubt that each must raise.
	lies map[string]func(install, heal *nemesis.Event)
}

var three = []string{"n1", "n2", "n3"}

// probes returns the results of sending 5 datagrams over each link. None passes a cut link.
func probes(cut ...cluster.Link) (all []cluster.Probe) {
	for _, from := range three {
		for _, to := range three {
			l := cluster.Link{From: from, To: to}
			p := cluster.Probe{Link: l, Sent: 5, Received: 5}
			for _, c := range cut {
				if c == l {
					p.Received = 0
				}
			}
			if from != to {
				all = append(all, p)
			}
		}
	}
	return all
}

func process(node, state string, pid int) map[string]cluster.ProcessState {
	return map[string]cluster.ProcessState{node: {State: state, PID: pid}}
}

func voters(ids ...string) *cluster.Members { return &cluster.Members{Voters: ids} }

var away = []cluster.Link{{From: "n1", To: "n2"}, {From: "n1", To: "n3"}, {From: "n2", To: "n1"},
	{From: "n3", To: "n1"}}

var examples = []example{
	{
		fault: "isolate-leader", targets: []string{"n1"},
		install: func(e *nemesis.Event) { e.Links, e.Probes = away, probes(away...) },
		heal:    func(e *nemesis.Event) { e.Links, e.Probes = away, probes() },
		lies: map[string]func(install, heal *nemesis.Event){
			"n1>n2 is recorded as blocked, but 5 of 5 datagrams passed":     func(i, _ *nemesis.Event) { i.Probes = probes() },
			"n1>n2 is recorded as healed, but 0 of 5 datagrams passed":      func(_, h *nemesis.Event) { h.Probes = probes(away...) },
			"n2>n3 is not recorded as blocked, but 0 of 5 datagrams passed": func(i, _ *nemesis.Event) { i.Probes[3].Received = 0 },
			"no datagram was sent over the links":                           func(i, _ *nemesis.Event) { i.Probes = nil },
			"healed: no datagram was sent over the links":                   func(_, h *nemesis.Event) { h.Probes = nil },
			"no datagram was sent over n1>n2":                               func(i, _ *nemesis.Event) { i.Probes[0].Sent = 0 },
			"it targets n4, but no link of that node was blocked":           func(i, _ *nemesis.Event) { i.Targets = []string{"n4"} },
			"it ended at 1.000 s, before it began at 2.000 s": func(i, _ *nemesis.Event) {
				i.Start, i.End = i.End, i.Start
			},
			"before it was injected": func(i, h *nemesis.Event) { h.Start = i.Start },
		},
	},
	{
		fault: "kill-leader", targets: []string{"n1"},
		install: func(e *nemesis.Event) { e.Processes = process("n1", "dead", 0) },
		heal:    func(e *nemesis.Event) { e.Processes = process("n1", "running", 8) },
		lies: map[string]func(install, heal *nemesis.Event){
			"n1 is recorded as dead, but its process is running with pid 7": func(i, _ *nemesis.Event) {
				i.Processes = process("n1", "running", 7)
			},
			"no process was inspected": func(i, _ *nemesis.Event) { i.Processes = nil },
			"n2 is dead, but the fault's targets are n1": func(i, _ *nemesis.Event) {
				i.Processes = process("n2", "dead", 0)
			},
			"n1 is recorded as running, but its process is dead": func(_, h *nemesis.Event) {
				h.Processes = process("n1", "dead", 0)
			},
			"the process of n1 was not inspected": func(_, h *nemesis.Event) { h.Processes = nil },
			"n1 is recorded as having been dead, but its process still has pid 5": func(_, h *nemesis.Event) {
				h.Processes = process("n1", "running", 5)
			},
		},
	},
	{
		fault: "pause-leader", targets: []string{"n1"},
		install: func(e *nemesis.Event) { e.Processes = process("n1", "paused", 5) },
		heal:    func(e *nemesis.Event) { e.Processes = process("n1", "running", 5) },
		lies: map[string]func(install, heal *nemesis.Event){
			"n1 is recorded as paused, but its process is running": func(i, _ *nemesis.Event) {
				i.Processes = process("n1", "running", 5)
			},
			"n1 is recorded as resumed, but its process is paused": func(_, h *nemesis.Event) {
				h.Processes = process("n1", "paused", 5)
			},
		},
	},
	{
		fault: "loss", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Links, e.Degradation = away[:1], &cluster.Degradation{Kind: cluster.Loss, Share: 0.2}
			e.Measurements = []cluster.Measurement{{Link: away[0], Sent: 200, Received: 160}}
		},
		heal: func(e *nemesis.Event) {
			e.Links, e.Degradation = away[:1], &cluster.Degradation{Kind: cluster.Loss, Share: 0.2}
			e.Measurements = []cluster.Measurement{{Link: away[0], Sent: 200, Received: 199}}
		},
		lies: map[string]func(install, heal *nemesis.Event){
			"n1>n2 is recorded as degraded (loss), but 200 of 200": func(i, _ *nemesis.Event) { i.Measurements[0].Received = 200 },
			"n1>n2 is recorded as restored (loss), but 150 of 200": func(_, h *nemesis.Event) { h.Measurements[0].Received = 150 },
			"no datagram was sent over the links":                  func(i, _ *nemesis.Event) { i.Measurements = nil },
		},
	},
	{
		// A busy machine loses some datagrams even without a fault.
		fault: "rate", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Links, e.Degradation = away[:1], &cluster.Degradation{Kind: cluster.Limit, Rate: 100}
			e.Measurements = []cluster.Measurement{{Link: away[0], Sent: 420, Received: 110, Took: time.Second}}
		},
		heal: func(e *nemesis.Event) {
			e.Links, e.Degradation = away[:1], &cluster.Degradation{Kind: cluster.Limit, Rate: 100}
			e.Measurements = []cluster.Measurement{{Link: away[0], Sent: 420, Received: 240, Took: time.Second}}
		},
		lies: map[string]func(install, heal *nemesis.Event){
			"n1>n2 is recorded as restored (limit), but 110 of 420": func(_, h *nemesis.Event) { h.Measurements[0].Received = 110 },
		},
	},
	{
		fault: "slow-fsync", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Failpoints = map[string]cluster.Failpoints{"n1": {Disk: cluster.DiskReport{
				Faults: cluster.DiskFaults{SyncTakes: time.Second}, Counts: cluster.DiskCounts{SyncsDelayed: 2}}}}
		},
		heal: func(e *nemesis.Event) { e.Failpoints = map[string]cluster.Failpoints{"n1": {}} },
		lies: map[string]func(install, heal *nemesis.Event){
			"the disk of n1 is recorded as slow, but delayed 0 fsyncs": func(i, _ *nemesis.Event) {
				i.Failpoints = map[string]cluster.Failpoints{"n1": {}}
			},
			"the disk of n1 is recorded as healed, but has the faults": func(i, h *nemesis.Event) { h.Failpoints = i.Failpoints },
			"n1 does not report its failpoints":                        func(_, h *nemesis.Event) { h.Failpoints = nil },
		},
	},
	{
		fault: "clock-rate", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Clocks = map[string]cluster.ClockFaults{"n1": {Rate: 2}}
			e.Failpoints = map[string]cluster.Failpoints{
				"n1": {Clock: cluster.ClockReport{Faults: cluster.ClockFaults{Rate: 2}, True: 1, Seen: 2}}}
		},
		heal: func(e *nemesis.Event) { e.Failpoints = map[string]cluster.Failpoints{"n1": {}} },
		lies: map[string]func(install, heal *nemesis.Event){
			"the clock of n1 should have the faults": func(i, _ *nemesis.Event) {
				i.Clocks["n1"] = cluster.ClockFaults{Rate: 3}
			},
			"the clock of n1 is recorded as healed": func(i, h *nemesis.Event) { h.Failpoints = i.Failpoints },
			"no node reported its clock":            func(i, _ *nemesis.Event) { i.Clocks = nil },
		},
	},
	{
		fault: "lose-messages",
		install: func(e *nemesis.Event) {
			e.Failpoints = map[string]cluster.Failpoints{"n1": {Messages: cluster.MessagesReport{
				Faults: cluster.MessageFaults{Lost: 0.1}, Counts: cluster.MessageCounts{Lost: 3},
			}}}
		},
		heal: func(e *nemesis.Event) { e.Failpoints = map[string]cluster.Failpoints{"n1": {}} },
		lies: map[string]func(install, heal *nemesis.Event){
			"messages of n1 should have faults, but it reports none": func(i, _ *nemesis.Event) {
				i.Failpoints = map[string]cluster.Failpoints{"n1": {}}
			},
			"no node counted an affected message": func(i, _ *nemesis.Event) {
				r := i.Failpoints["n1"]
				r.Messages.Counts.Lost = 0
				i.Failpoints["n1"] = r
			},
			"messages of n1 are recorded as healed": func(i, h *nemesis.Event) { h.Failpoints = i.Failpoints },
		},
	},
	{
		fault: "remove-leader", targets: []string{"n1"},
		install: func(e *nemesis.Event) { e.Members = voters("n2", "n3") },
		heal:    func(e *nemesis.Event) { e.Members = voters("n1", "n2", "n3") },
		lies: map[string]func(install, heal *nemesis.Event){
			"n1 is recorded as changed, but the voters are": func(i, _ *nemesis.Event) { i.Members = voters("n1", "n2", "n3") },
			"the members should be restored to":             func(_, h *nemesis.Event) { h.Members = voters("n2", "n3") },
			"no node reported the members":                  func(_, h *nemesis.Event) { h.Members = nil },
		},
	},
	{
		fault: "transfer", targets: []string{"n1", "n2"},
		install: func(e *nemesis.Event) {
			e.Orders = []nemesis.Order{{Node: "n1", To: "n2", What: "term", Before: 1, After: 2}}
		},
		heal: func(*nemesis.Event) {},
		lies: map[string]func(install, heal *nemesis.Event){
			"n1 received an admin command to change its term, but the value is still 1": func(i, _ *nemesis.Event) { i.Orders[0].After = 1 },
			"no admin command was executed":                                             func(i, _ *nemesis.Event) { i.Orders = nil },
		},
	},
	{
		fault: "switchover-of-a-user", targets: []string{"n1"},
		install: func(e *nemesis.Event) { e.Shown = &nemesis.Shown{Node: "n1", Before: "old", After: "new", Lasts: true} },
		heal:    func(e *nemesis.Event) { e.Shown = &nemesis.Shown{Node: "n1", Before: "new", After: "old"} },
		lies: map[string]func(install, heal *nemesis.Event){
			`its proof printed "old", the same as before the fault`:       func(i, _ *nemesis.Event) { i.Shown.After = "old" },
			"its proof ran in n2, but its targets are n1":                 func(i, _ *nemesis.Event) { i.Shown.Node = "n2" },
			"the fault has no proof":                                      func(i, _ *nemesis.Event) { i.Shown = nil },
			"healed: its proof was not run":                               func(_, h *nemesis.Event) { h.Shown = nil },
			`its proof printed "new", but printed "old" before the fault`: func(_, h *nemesis.Event) { h.Shown.After = "new" },
		},
	},
	{
		fault: "flip-bits", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Processes, e.Damage = process("n1", "dead", 0), &nemesis.Damage{File: "1.sst", Before: "a", After: "b"}
		},
		heal: func(e *nemesis.Event) { e.Processes = process("n1", "running", 8) },
		lies: map[string]func(install, heal *nemesis.Event){
			"the files of n1 are unchanged": func(i, _ *nemesis.Event) { i.Damage.After = "a" },
			"no file was changed":           func(i, _ *nemesis.Event) { i.Damage = nil },
		},
	},
	{
		fault: "kill-leader@fsync", targets: []string{"n1"},
		install: func(e *nemesis.Event) {
			e.Processes = process("n1", "dead", 0)
			e.Sprung = &nemesis.Sprung{Node: "n1", Event: "fsync", Left: time.Second}
		},
		heal: func(e *nemesis.Event) { e.Processes = process("n1", "running", 8) },
		lies: map[string]func(install, heal *nemesis.Event){
			"no node was held at the event": func(i, _ *nemesis.Event) { i.Sprung = nil },
			"n1 was held at leader":         func(i, _ *nemesis.Event) { i.Sprung.Event = "leader" },
		},
	},
}

// play returns the events of a run in which n1 had pid 5 before the fault.
func (x example) play() (before, install, heal nemesis.Event) {
	before = nemesis.Event{ID: 1, Fault: "unknown", Phase: nemesis.Install,
		Result: nemesis.ResultIndeterminate, Processes: process("n1", "running", 5)}
	install = nemesis.Event{ID: 2, Fault: x.fault, Phase: nemesis.Install, Start: time.Second, End: 2 * time.Second,
		Result: nemesis.ResultInstalled, Targets: x.targets}
	heal = nemesis.Event{ID: 2, Fault: x.fault, Phase: nemesis.Heal, Start: 3 * time.Second, End: 4 * time.Second,
		Result: nemesis.ResultHealed, Targets: x.targets}
	x.install(&install)
	x.heal(&heal)
	return before, install, heal
}

func examine(events ...nemesis.Event) string {
	var all []string
	for _, d := range Examine(events, Run{Members: three}) {
		prefix := ""
		if d.Phase == nemesis.Heal {
			prefix = "healed: "
		}
		all = append(all, prefix+d.Text)
	}
	return strings.Join(all, "; ")
}

// Catches a fault that counts as proven although its evidence is missing or contradicts the record.
func TestClaimsAreHeldToTheirEvidence(t *testing.T) {
	for _, x := range examples {
		before, install, heal := x.play()
		require.Empty(t, examine(before, install, heal), x.fault)
		for addDiscrepancy, lie := range x.lies {
			before, install, heal := x.play()
			lie(&install, &heal)
			require.Contains(t, examine(before, install, heal), addDiscrepancy, x.fault)
		}
	}
}

func TestANodeThatExitedBeforeItsPauseNeedNotResume(t *testing.T) {
	dead := nemesis.Outcome{Targets: []string{"n1"}, Processes: process("n1", "dead", 0)}
	install := nemesis.Event{ID: 1, Fault: "pause-leader", Phase: nemesis.Install, Start: 1, End: 2, Outcome: dead}
	heal := nemesis.Event{ID: 1, Fault: "pause-leader", Phase: nemesis.Heal, Start: 3, End: 4, Outcome: dead}
	install.Result = nemesis.ResultIndeterminate
	heal.Result = nemesis.ResultHealed
	require.Empty(t, examine(install, heal))
	install.Fault = "kill-leader"
	heal.Fault = "kill-leader"
	require.Contains(t, examine(install, heal), "n1 is recorded as running")
}

// Catches a fault on a new member's links that is doubted because the member has left, so that nothing could be
// measured.
func TestLinksOfANodeThatLeftProveNothing(t *testing.T) {
	of := &cluster.Degradation{Kind: cluster.Duplicate, Share: 0.2}
	link := []cluster.Link{{From: "n4", To: "n1"}}
	event := func(id int, fault string, phase nemesis.Phase, at time.Duration, o nemesis.Outcome) nemesis.Event {
		o.Targets = []string{"n4"}
		return nemesis.Event{ID: id, Fault: fault, Phase: phase, Start: at, End: at + 1, Outcome: o}
	}
	added := event(1, "grow", nemesis.Install, 1, nemesis.Outcome{Result: nemesis.ResultInstalled,
		Members: voters("n1", "n2", "n3", "n4")})
	bad := event(2, "duplicate", nemesis.Install, 3, nemesis.Outcome{
		Result: nemesis.ResultInstalled, Links: link, Degradation: of,
		Measurements: []cluster.Measurement{{Link: link[0], Sent: 200, Received: 200, Twice: 40}}})
	gone := event(1, "grow", nemesis.Heal, 5, nemesis.Outcome{Result: nemesis.ResultHealed,
		Members: voters("n1", "n2", "n3")})
	whole := event(2, "duplicate", nemesis.Heal, 6, nemesis.Outcome{Result: nemesis.ResultHealed,
		Links: link, Degradation: of})
	require.Empty(t, examine(added, bad, gone, whole))
	whole.Start, whole.End = 4, 4
	require.Equal(t, "healed: no datagram was sent over the links", examine(added, bad, whole, gone))
}

// Catches two faults of one class that are recorded as active at the same time, which means that the times of one are
// wrong.
func TestFaultsOfAClassTakeTurns(t *testing.T) {
	_, install, heal := examples[0].play()
	again, gone := install, heal
	again.ID, gone.ID = 3, 3
	require.Contains(t, examine(install, heal, again, gone),
		"while isolate-leader, of the same class, was active until 4.000 s")
	again.Start, again.End, gone.Start, gone.End = 5*time.Second, 6*time.Second, 7*time.Second, 8*time.Second
	require.Empty(t, examine(install, heal, again, gone))
}

// Catches a system's custom fault that is doubted whatever its evidence, or accepted without the required evidence.
func TestFaultsOfASystemsOwnAreHeldToTheirKind(t *testing.T) {
	kind := func(class string, evidence ...nemesis.Evidence) *nemesis.Kind {
		return &nemesis.Kind{Class: class, Evidence: evidence}
	}
	death := nemesis.Outcome{Processes: process("n1", "dead", 0)}
	for name, c := range map[string]struct {
		kind           *nemesis.Kind
		install        nemesis.Outcome
		addDiscrepancy string // empty for none
	}{
		"any evidence":  {kind(nemesis.ClassOther), death, ""},
		"no failpoints": {kind(nemesis.ClassDisk), death, ""},
		"a command": {kind(nemesis.ClassOther),
			nemesis.Outcome{Shown: &nemesis.Shown{Node: "n1", Before: "on", After: "off"}}, ""},
		"does not know the evidence type": {kind(nemesis.ClassOther), nemesis.Outcome{}, "the fault has no proof"},
		"not that of its class": {kind(nemesis.ClassProcess), nemesis.Outcome{Members: voters(three...)},
			"no process was inspected"},
		"not what it names":  {kind(nemesis.ClassOther, nemesis.OfDamage), death, "no file was changed"},
		"of a later release": {kind(nemesis.ClassOther, "tides"), death, `does not know the evidence type "tides"`},
		"of no kind":         {nil, death, "does not know this fault"},
	} {
		t.Run(name, func(t *testing.T) {
			install := nemesis.Event{ID: 1, Fault: "eclipse", Kind: c.kind, Phase: nemesis.Install, Start: time.Second,
				End: 2 * time.Second, Outcome: c.install}
			install.Result, install.Targets = nemesis.ResultInstalled, []string{"n1"}
			heal := nemesis.Event{ID: 1, Fault: "eclipse", Kind: c.kind, Phase: nemesis.Heal, Start: 3 * time.Second,
				End: 4 * time.Second, Result: nemesis.ResultHealed, Targets: []string{"n1"}}
			if len(install.Processes) > 0 {
				heal.Processes = process("n1", "running", 8)
			}
			discrepancies := Examine([]nemesis.Event{install, heal}, Run{Members: three})
			if c.addDiscrepancy == "" {
				require.Empty(t, discrepancies)
				return
			}
			require.Len(t, discrepancies, 1)
			require.Contains(t, discrepancies[0].Text, c.addDiscrepancy)
		})
	}
}
