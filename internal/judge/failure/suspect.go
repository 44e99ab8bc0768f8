package failure

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history/membership"
	"coup/internal/faultspec"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

// Causes that many faults share. The cause of any other fault is its name.
const (
	PowerLoss        = "power loss"
	Kill             = "kill"
	Shutdown         = "shutdown"
	Pause            = "pause"
	Partition        = "partition"
	DegradedNetwork  = "degraded network"
	crashPoint       = "crash point"
	stalledDisk      = "stalled disk"
	membershipChange = "membership change"
	wrongClock       = "clock"
	// partitionAndKill is the cause of a failure whose suspect also killed a node during its partition.
	partitionAndKill = Partition + ", then " + Kill
)

// A fault is one action, from its install event to its heal event.
type fault struct {
	nemesis.Event // the install event
	source        actions.Injection
	class, cause  string
	// begun is when the injection began, injected when it had been proven, and cleared when the fault was gone.
	begun, injected, cleared time.Duration
	killed, paused           []string
	hits                     []*nemesis.CrashPoint // including those during the recovery
	hitAgain                 bool                  // it has a hit in the recovery, whose loss is not recorded
	unproven                 bool                  // nothing shows that it had an effect
	killedLater              bool                  // it killed a node after its injection
	onlyDelays               bool                  // it slows file operations down, and kills no node
	discarded                bool                  // it hit a first start that failed, and was replaced
	lost                     map[string]*cluster.LostData
	catches                  []cluster.Catch // as of the latest event
}

// joinFaults returns the actions that may have had an effect on a node, in the order of their injection.
func joinFaults(events []nemesis.Event) []*fault { return faultsOf(actions.Injections(events)) }

func faultsOf(injections []actions.Injection) (faults []*fault) {
	for _, in := range injections {
		if in.Within != "" && in.Name == nemesis.StopClients {
			continue
		}
		if f := newFault(in); len(faults) > 0 && faults[len(faults)-1].killsTogetherWith(f) {
			faults[len(faults)-1].addKill(f)
		} else {
			faults = append(faults, f)
		}
	}
	return faults
}

// killsTogetherWith reports whether a later action belongs to the same step of a script, as in "crash all".
func (f *fault) killsTogetherWith(next *fault) bool {
	isKill := func(f *fault) bool { return f.source.Within != "" && len(f.killed) > 0 && len(f.hits) == 0 }
	return isKill(f) && isKill(next) && f.ID == next.ID && f.Fault == next.Fault && f.cause == next.cause &&
		next.begun <= f.injected && !slices.Contains(f.killed, next.killed[0])
}

// addKill makes the fault include another kill.
func (f *fault) addKill(other *fault) {
	f.killed = slices.Sorted(slices.Values(slices.Concat(f.killed, other.killed)))
	f.Targets = f.killed
	f.injected = max(f.injected, other.injected)
	f.cleared = max(f.cleared, other.cleared)
	maps.Copy(f.lost, other.lost)
}

func newFault(in actions.Injection) *fault {
	f := &fault{Event: in.Install, source: in, class: in.Class, begun: in.Install.Start, injected: in.Install.End,
		cleared: record.Never, lost: map[string]*cluster.LostData{}}
	f.addEffects(in.Install)
	if heal := in.Heal; heal.Phase == nemesis.Heal {
		f.addEffects(heal)
		f.cleared = heal.End
		f.Untested = cmp.Or(f.Untested, heal.Untested)
		f.Maintenance = slices.Concat(f.Maintenance, heal.Maintenance)
		f.killedLater = heal.Crashes > 0
		f.hitAgain = len(heal.CrashPoint.Hits()) > 0
	}
	noEffect := f.Untested != "" && len(f.Links)+len(f.killed)+len(f.paused) == 0 && f.Members == nil
	acted := len(f.hits) > 0 || f.changedMembers() || len(f.TriggerKills)+len(f.maintained()) > 0
	f.cause = f.findCause()
	f.unproven = !acted && (f.Result != nemesis.ResultInstalled || noEffect)
	f.onlyDelays = len(f.killed) == 0 && catalogue.Recorded(f.Event).Declared().Files == faultspec.FilesDelayed
	return f
}

// addEffects adds what one of the fault's events records about connections, crash points and processes.
func (f *fault) addEffects(e nemesis.Event) {
	if f.Connections != nil && e.Connections != nil {
		f.catches = e.Connections.Catches
	}
	f.hits = append(f.hits, e.CrashPoint.Hits()...)
	for _, node := range slices.Sorted(maps.Keys(e.Processes)) {
		switch p := e.Processes[node]; {
		case p.State == "dead" && f.Effect.Process == faultspec.ProcessPaused: // it has exited by itself
		case p.State == "dead" && !slices.Contains(f.killed, node):
			f.killed = append(f.killed, node)
		case p.State == "paused" && !slices.Contains(f.paused, node):
			f.paused = append(f.paused, node)
		}
		if lost := e.Processes[node].Lost; lost != nil { // a crash during the recovery adds to the first
			f.lost[node] = cmp.Or(f.lost[node], new(cluster.LostData))
			f.lost[node].Add(*lost)
		}
	}
}

// changedMembers reports whether the cluster acknowledged one of the fault's membership changes. The failure itself may
// have kept the fault from completing.
func (f *fault) changedMembers() bool {
	return f.Membership != nil && slices.ContainsFunc(f.Membership.Requests, func(r membership.Request) bool {
		return r.Op != membership.List && r.Result == membership.OK
	})
}

func (f *fault) findCause() string {
	switch {
	case f.onlyMaintains():
		return f.source.Operation
	case catalogue.Recorded(f.Event).Stalls || f.hitsIn(crashpoint.Stall):
		return stalledDisk
	case len(f.hits) > 0:
		return crashPoint + " " + f.hits[len(f.hits)-1].Hit.Point
	case len(f.TriggerKills) > 0:
		return PowerLoss
	case len(f.catches) > 0:
		return f.connectionCause()
	case f.class == nemesis.ClassMembership:
		return membershipChange
	case f.class == nemesis.ClassClock:
		return wrongClock
	case f.class == nemesis.ClassDisk || f.Damage != nil || f.Shown != nil || f.tears():
		return f.Fault
	case slices.ContainsFunc(f.killed, func(node string) bool { return f.lost[node] != nil }):
		return PowerLoss
	case len(f.killed) > 0 && slices.Contains(catalogue.Recorded(f.Event).Groups, "stop"):
		return Shutdown
	case len(f.killed) > 0:
		return Kill
	case len(f.paused) > 0:
		return Pause
	case f.Degradation != nil:
		return DegradedNetwork
	case f.class == nemesis.ClassNetwork:
		return Partition
	}
	return f.Fault
}

// restarts reports whether the fault makes a node read its files again.
func (f *fault) restarts() bool {
	keepsRunning := f.onlyDelays || f.cause == stalledDisk || f.hitsIn(crashpoint.Hold)
	return len(f.killed)+len(f.TriggerKills) > 0 || !keepsRunning && (len(f.hits) > 0 || f.class == nemesis.ClassDisk)
}

// tears reports whether the fault cuts the power in the middle of a write.
func (f *fault) tears() bool { return catalogue.Recorded(f.Event).TearsWrites() }

// hitsIn reports whether the fault hit a crash point in the given mode.
func (f *fault) hitsIn(mode crashpoint.Mode) bool {
	return len(f.hits) > 0 && f.hits[0].Hit.Mode == mode
}

// isolates reports whether the fault keeps messages from a running node.
func (f *fault) isolates() bool {
	return len(f.paused) > 0 || len(f.Links) > 0 || f.class == nemesis.ClassNetwork
}

// lostFiles returns what a power loss did to the files of a node: first those that the symptom mentions, and then
// the emptied and missing ones.
func (f *fault) lostFiles(node string, s *symptom) (files []cluster.LostFile, mentioned int) {
	if f.lost[node] == nil {
		return nil, 0
	}
	evidence := strings.Join(s.logged(), "\n")
	for _, file := range f.lost[node].Files {
		if s.role == crash && mentionsFile(evidence, file.Path) {
			files, mentioned = slices.Insert(files, mentioned, file), mentioned+1
		} else {
			files = append(files, file)
		}
	}
	goneFirst := map[bool]int{true: -1}
	slices.SortStableFunc(files[mentioned:], func(a, b cluster.LostFile) int {
		return goneFirst[a.Gone()] - goneFirst[b.Gone()]
	})
	return files, mentioned
}

// mentionsFile reports whether a text has the name of a file as a word of its own.
func mentionsFile(text, file string) bool {
	return slices.ContainsFunc(strings.FieldsFunc(text, func(r rune) bool { return notWordChars(r) && r != '.' }),
		func(word string) bool { return strings.TrimRight(word, ".") == path.Base(file) })
}

// damagedFile returns the name of a file that the fault emptied or removed and that the crashed node then mentioned,
// or "". A file that only lost its end does not count, since that happens to the log of every correct system.
func (f *fault) damagedFile(s *symptom) string {
	for _, node := range s.nodes {
		files, mentioned := f.lostFiles(node, s)
		for _, file := range files[:mentioned] {
			if file.Gone() {
				return path.Base(file.Path)
			}
		}
	}
	return ""
}

// describe returns the fault as a suspect for a symptom.
func (f *fault) describe(s *symptom) checker.Suspect {
	suspect := checker.Suspect{ID: f.ID, Fault: f.Fault, Cause: f.cause, At: f.begun, Nodes: f.Targets,
		Effect: catalogue.EffectOf(f.Event), FirstStart: f.FirstStart, Within: f.source.Within,
		Text: f.withMaintenance(f.action(s)) + f.losses(s) + "." + f.whereText() + f.lastSteps(s)}
	if len(f.hits) > 0 && len(s.nodes) > 0 && slices.Contains(f.TriggerKills, s.nodes[0]) {
		suspect.Text += fmt.Sprintf(" Before that, %s lost power so that it would reach a crash point.", s.nodes[0])
	}
	suspect.Text += f.incompleteText(s)
	if d := s.damage; d.origin == f && d.file != "" {
		suspect.Text += fmt.Sprintf(" After that, %s complained about `%s`.", d.node, d.file)
	}
	for _, c := range slices.Backward(f.relevantHits(s)) {
		alone := *c
		if f.FirstStart {
			alone.Trigger = crashpoint.FirstStart // also for a hit during the recovery
		}
		if crashfault.IsSearch(catalogue.Recorded(f.Event)) && !slices.Contains(suspect.Repeat, crashfault.Spell(&alone)) {
			suspect.Repeat, suspect.Points = append(suspect.Repeat, crashfault.Spell(&alone)),
				append(suspect.Points, c.Hit.Point)
		}
	}
	return suspect
}

// memberActions holds the predicate for each membership request of a script.
var memberActions = map[string]string{
	nemesis.RemoveMember: "was removed", nemesis.AddVoter: "was added as a voter",
	nemesis.AddLearner: "was added as a learner", nemesis.PromoteMember: "was promoted",
	nemesis.DemoteMember: "was demoted", nemesis.ReplaceMember: "was replaced with",
	nemesis.MoveMember: "got another address", nemesis.StartSpare: "was started as a spare node",
	nemesis.TransferLeadership: "was given the leadership",
}

// action describes what the fault did, without the final period.
func (f *fault) action(s *symptom) string {
	if f.source.Opaque {
		return fmt.Sprintf("Several faults began at %s, whose details were not recorded (%s)", format.Time(f.begun),
			f.source.Label())
	}
	if len(f.catches) > 0 {
		return f.connectionAction()
	}
	when := "at " + format.Time(f.begun)
	if did, requested := memberActions[f.source.Name]; requested && f.source.Within != "" && len(f.Targets) > 0 {
		did = strings.Join(append([]string{did}, f.Targets[1:]...), " ")
		return fmt.Sprintf("%s %s %s (%s)", f.names(f.Targets[:1]), did, when, f.source.Label())
	}
	if f.FirstStart {
		when = "in the first start"
	} else if hang := s.changesHangSince(); f.class == nemesis.ClassMembership && f.begun < hang && hang < f.cleared {
		when = fmt.Sprintf("from %s until changes began to hang at %s", format.Time(f.begun), format.Time(hang))
	} else if f.cleared != record.Never && len(f.killed) == 0 {
		when = fmt.Sprintf("from %s to %s", format.Time(f.begun), format.Time(f.cleared))
	} else if f.killsAfterWaiting() {
		when = fmt.Sprintf("between %s and %s", format.Time(f.begun), format.Time(f.injected))
	}
	if len(f.hits) > 0 {
		var hits []string
		for _, c := range f.relevantHits(s) {
			hits = append(hits, describeHit(c))
		}
		text := strings.Join(hits, ", and then ")
		if more := len(f.hits) - len(hits); more > 0 {
			when += ", besides " + format.Of(more, "other hit")
		}
		return fmt.Sprintf("%s (%s, %s)", text, f.source.Label(), when)
	}
	was := map[bool]string{false: "was", true: "were"}[len(f.Targets) != 1]
	who, did := f.names(f.Targets), was+" hit by a fault"
	switch {
	case f.Damage != nil:
		return fmt.Sprintf("The files of %s were damaged %s (%s): %s", who, when, f.source.Label(), f.Damage.What)
	case len(f.TriggerKills) > 0:
		who, did = f.names(f.TriggerKills), "lost power in a search for crash points"
	case f.tears() && len(f.RestartedFirst) > 0:
		did = "was restarted " + when + ", and then lost power in the middle of a write"
		when = "by " + format.Time(f.injected)
	case f.tears():
		did = "lost power in the middle of a write"
	case catalogue.Recorded(f.Event).DiscardsUnsynced() && f.cause == PowerLoss:
		did = was + " shut down and then lost power"
	case f.cause == PowerLoss:
		who, did = f.names(f.killed), "lost power"
	case f.cause == Kill:
		did = was + " killed"
	case f.cause == Shutdown:
		did = was + " shut down"
	case f.cause == Pause && len(f.Links) > 0 && !f.isolatesOnlyTargets():
		did = was + " paused during a partition"
	case f.cause == Pause && len(f.Links) > 0:
		did = was + " paused and partitioned from the others"
	case f.cause == Pause:
		did = was + " paused"
	case f.ControlPlane != nil && len(f.Links) == 0:
		did = was + " partitioned from the control plane"
	case f.ControlPlane != nil:
		did = was + " partitioned from other nodes and from the control plane"
	case f.cause == Partition && f.isolatesOnlyTargets():
		did = was + " partitioned from other nodes"
	case f.cause == Partition:
		who, did = "The network", "was partitioned"
	case f.Degradation != nil:
		who, did = "The network", "was degraded"
	case f.cause == stalledDisk:
		who, did = "The disk of "+who, "was stalled"
	case f.class == nemesis.ClassDisk:
		who, did = "The disk of "+who, "was faulty"
	case f.class == nemesis.ClassClock:
		who, did = "The clock of "+who, "was wrong"
	case f.class == nemesis.ClassMembership:
		who, did = "The membership", "was changed"
	}
	return fmt.Sprintf("%s %s %s (%s)", who, did, when, f.source.Label())
}

// killsAfterWaiting reports whether the fault may have killed its nodes well after it began, as one does that first
// forces an election.
func (f *fault) killsAfterWaiting() bool {
	return len(f.killed) > 0 && len(f.hits) == 0 && !f.tears() && f.injected-f.begun > time.Second
}

// whereText returns a sentence with the nodes or links that the text of action does not name, or "".
func (f *fault) whereText() string {
	const longest = 120
	switch cuts := f.source.Cuts(); {
	case f.source.Opaque, memberActions[f.source.Name] != "" && f.source.Within != "":
	case f.cause == membershipChange && f.Membership == nil && len(f.Targets) > 0:
		return " The change concerned " + strings.TrimSuffix(f.names(f.Targets), ",") + "."
	case cuts != "" && f.Degradation == nil && (!f.isolatesOnlyTargets() || len(f.killed) > 0):
		return " The fault cut " + format.Shorten(cuts, longest) + "."
	}
	return ""
}

// observed returns a sentence on the state to which the fault had led before a symptom, or "".
func (f *fault) observed(s *symptom) string {
	if len(f.source.Observed) == 0 || f.source.ObservedAt > s.at {
		return ""
	}
	return fmt.Sprintf(" At %s, %s.", format.Time(f.source.ObservedAt), strings.Join(f.source.Observed, "; "))
}

// lastSteps returns a sentence on the last steps that the fault took before a symptom, or "" if it has none.
func (f *fault) lastSteps(s *symptom) string {
	const mostSteps = 3
	var steps []string
	until := s.at
	if hang := s.changesHangSince(); hang > 0 { // the later steps are retries
		until = hang
	}
	for _, step := range slices.Backward(f.source.Steps()) {
		active := !step.Request && !step.EndUnknown && step.Cleared >= until // requests must not crowd it out
		if step.Begun <= until && (len(steps) < mostSteps || active) {
			step.Detail = format.Shorten(step.Detail, 36)
			steps = append(steps, step.String()+" at "+format.Time(step.Begun))
		}
	}
	if len(steps) == 0 {
		return ""
	}
	slices.Reverse(steps)
	return " Its last steps until then: " + strings.Join(steps, ", ") + "."
}

// names lists nodes, and says which one was the leader.
func (f *fault) names(nodes []string) string {
	switch n := len(nodes); {
	case n == 0:
		return "The nodes"
	case n == 1 && slices.Contains(f.Leaders, nodes[0]):
		return nodes[0] + ", the leader,"
	case n == 1:
		return nodes[0]
	default:
		return strings.Join(nodes[:n-1], ", ") + " and " + nodes[n-1]
	}
}

// mostHits and mostFiles are how many crash points and files the text of a suspect names, besides emptied and
// missing files.
const mostHits, mostFiles = 3, 3

// describeHit returns a clause for the hit of a crash point.
func describeHit(c *nemesis.CrashPoint) string {
	who := cmp.Or(map[crashpoint.Scope]string{crashpoint.All: "all nodes", crashpoint.Majority: "a majority"}[c.Scope],
		c.Node)
	call := "`" + cmp.Or(c.Hit.Seen, c.Hit.Point) + "`"
	if strings.HasPrefix(c.Hit.Point, "log ") {
		call = "logging " + call
	}
	if who != c.Node {
		call += " on " + c.Node
	}
	switch c.Hit.Mode {
	case crashpoint.Fail:
		return fmt.Sprintf("%s got an I/O error from %s", who, call)
	case crashpoint.Hold:
		return fmt.Sprintf("%s was held at %s", who, call)
	case crashpoint.Stall:
		return fmt.Sprintf("The disk of %s was stalled at %s", who, call)
	case crashpoint.Process:
		return fmt.Sprintf("%s was killed just after %s", who, call)
	case crashpoint.Before:
		return fmt.Sprintf("%s lost power just before %s", who, call)
	case crashpoint.Torn:
		return fmt.Sprintf("%s lost power during %s", who, call)
	case crashpoint.Later, crashpoint.Undone:
		return fmt.Sprintf("%s lost power soon after %s", who, call)
	}
	return fmt.Sprintf("%s lost power just after %s", who, call)
}

// losses describes the data that a power loss discarded on the node that matters most to a symptom. It returns "" or
// the continuation of a sentence.
func (f *fault) losses(s *symptom) string {
	for _, node := range slices.Concat(s.nodes, f.killed) {
		lost := f.lost[node]
		if lost == nil {
			continue
		}
		files, _ := f.lostFiles(node, s)
		if f.hitAgain && len(files) == 0 {
			return ""
		}
		if len(files) == 0 && lost.String() == "nothing" {
			return fmt.Sprintf("; %s had no unsynced data", node)
		}
		if len(files) == 0 {
			return fmt.Sprintf("; %s lost %s", node, lost)
		}
		var effects []string
		for i, file := range files {
			if i < mostFiles || file.Gone() {
				effects = append(effects, file.String())
			}
		}
		if more := len(files) + lost.MoreFiles - len(effects); more > 0 {
			effects = append(effects, "and "+format.Of(more, "more change")+" did not survive")
		}
		which := "Unsynced changes were lost"
		if f.hitAgain {
			which = "The first crash lost unsynced changes"
		}
		return fmt.Sprintf(". %s: on %s, %s", which, node, strings.Join(effects, ", "))
	}
	return ""
}
