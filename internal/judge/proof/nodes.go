package proof

import (
	"maps"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// stopped checks the process states of nodes that a fault claims to have killed or paused.
func (v *verifier) stopped(class string, wanted []nemesis.Evidence) {
	if class != nemesis.ClassProcess && class != nemesis.ClassDisk {
		return
	}
	var want string
	switch {
	case slices.Contains(wanted, nemesis.OfDeath):
		want = "dead"
	case slices.Contains(wanted, nemesis.OfFreezing):
		want = "paused"
	default:
		return
	}
	for _, node := range slices.Sorted(maps.Keys(v.Processes)) {
		switch p := v.Processes[node]; {
		case p.State != want || (p.PID > 0) != (want == "paused"):
			v.contradict("%s is recorded as %s, but its process is %s with pid %d", node, want, p.State, p.PID)
		case !slices.Contains(v.Targets, node):
			v.contradict("%s is %s, but the fault's targets are %s", node, want, strings.Join(v.Targets, " "))
		}
	}
	if len(v.Processes) == 0 || !catalogue.Recorded(v.Event).Halts {
		return
	}
	for _, node := range v.Targets {
		if _, seen := v.Processes[node]; !seen {
			v.missing("the process of %s was not inspected", node)
		}
	}
}

// alive checks the process states of nodes that a heal claims are running again. A node that was dead must have a new
// PID.
func (v *verifier) alive(installed nemesis.Event) {
	for _, node := range slices.Sorted(maps.Keys(v.Processes)) {
		p, was := v.Processes[node], installed.Processes[node]
		switch {
		case was.State == "paused" && p.State == "paused":
			v.contradict("%s is recorded as resumed, but its process is paused with pid %d", node, p.PID)
		case was.State == "paused": // it may have exited on its own since, and been restarted
		case p.State == "dead" && installed.Result == nemesis.ResultIndeterminate &&
			slices.Contains(v.fault().Wants(), nemesis.OfFreezing): // it exited before it could be paused
		case p.State != "running" || p.PID <= 0:
			v.contradict("%s is recorded as running, but its process is %s with pid %d", node, p.State, p.PID)
		case was.State == "dead" && slices.Contains(v.pids[node], p.PID) && installed.Damage == nil:
			v.contradict("%s is recorded as having been dead, but its process still has pid %d", node, p.PID)
		}
	}
	halted := catalogue.Recorded(v.Event).Halts
	for _, node := range slices.Sorted(maps.Keys(installed.Processes)) {
		if _, seen := v.Processes[node]; !seen && !v.run.Simulated && (halted || len(v.Processes) == 0) {
			v.missing("the process of %s was not inspected", node)
		}
	}
}

// failpointsSet checks disk, clock and message faults against the nodes' failpoint reports.
func (v *verifier) failpointsSet(class string) {
	for _, node := range slices.Sorted(maps.Keys(v.Clocks)) {
		r, responded := v.Failpoints[node]
		switch set := v.Clocks[node]; {
		case node == v.StoppedByClock:
		case !responded:
			v.missing("%s does not report its clock", node)
		case r.Clock.Faults != set || set == (cluster.ClockFaults{}):
			v.contradict("the clock of %s should have the faults %+v, but reports %+v", node, set, r.Clock.Faults)
		case set.Strobe == 0 && r.Clock.Seen == r.Clock.True:
			v.contradict("the clock of %s is recorded as skewed, but is correct", node)
		}
	}
	affected := false
	for _, node := range slices.Sorted(maps.Keys(v.Failpoints)) {
		r := v.Failpoints[node]
		switch {
		case v.fault().DelaysSyncs() &&
			(r.Disk.Faults == (cluster.DiskFaults{}) || r.Disk.Counts.SyncsDelayed == 0):
			v.contradict("the disk of %s is recorded as slow, but delayed %d fsyncs", node, r.Disk.Counts.SyncsDelayed)
		case class == nemesis.ClassMessages && r.Messages.Faults == (cluster.MessageFaults{}):
			v.contradict("messages of %s should have faults, but it reports none", node)
		}
		set, had := r.Messages.Faults, r.Messages.Counts
		affected = affected || set.Lost > 0 && had.Lost > 0 || set.Late > 0 && had.Late > 0 || set.Twice > 0 && had.Twice > 0
	}
	if class == nemesis.ClassMessages && len(v.Failpoints) > 0 && !affected {
		v.contradict("messages should have faults, but no node counted an affected message")
	}
}

// failpointsCleared checks healed disk, clock and message faults against the nodes' failpoint reports. A node that has
// died in the meantime has nothing to report.
func (v *verifier) failpointsCleared(class string, installed nemesis.Event) {
	for _, node := range slices.Sorted(maps.Keys(v.Failpoints)) {
		r := v.Failpoints[node]
		switch {
		case class == nemesis.ClassDisk && (r.Disk.Faults != (cluster.DiskFaults{}) || r.Disk.Counts.SyncsWaiting > 0):
			v.contradict("the disk of %s is recorded as healed, but has the faults %+v", node, r.Disk.Faults)
		case class == nemesis.ClassClock && r.Clock.Faults != (cluster.ClockFaults{}):
			v.contradict("the clock of %s is recorded as healed, but has the faults %+v", node, r.Clock.Faults)
		case class == nemesis.ClassMessages &&
			(r.Messages.Faults != (cluster.MessageFaults{}) || r.Messages.Counts.Waiting > 0):
			v.contradict("messages of %s are recorded as healed, but have the faults %+v", node, r.Messages.Faults)
		}
	}
	// custom faults may not use failpoints
	if v.Kind == nil && (class == nemesis.ClassDisk || class == nemesis.ClassClock) {
		for _, node := range installed.Targets {
			if _, responded := v.Failpoints[node]; !responded {
				v.missing("%s does not report its failpoints", node)
			}
		}
	}
}

// membersChanged checks a membership change against the configuration that the nodes report: each target must have
// gained or lost its vote.
func (v *verifier) membersChanged(class string) {
	if class != nemesis.ClassMembership || v.Members == nil || len(v.run.Members) == 0 ||
		v.fault().Affects == nemesis.SomeTargets {
		return
	}
	for _, node := range v.Targets {
		changed := slices.Contains(v.Members.Voters, node) != slices.Contains(v.run.Members, node)
		if v.fault().Affects == nemesis.ReadOnlyTargets {
			changed = slices.Contains(v.Members.ReadOnly, node)
		}
		if !changed {
			v.contradict("%s is recorded as changed, but the voters are %v", node, v.Members.Voters)
		}
	}
}

// restored checks that the nodes report the original voters after a membership fault is healed.
func (v *verifier) restored(class string) {
	if class != nemesis.ClassMembership || len(v.run.Members) == 0 {
		return
	}
	if v.Members == nil {
		if v.Kind == nil || slices.Contains(catalogue.Recorded(v.Event).Wants(), nemesis.OfMembers) {
			v.needs(nemesis.OfMembers)
		}
		return
	}
	voters := slices.Sorted(slices.Values(v.Members.Voters))
	if was := slices.Sorted(slices.Values(v.run.Members)); !slices.Equal(voters, was) {
		v.contradict("the members should be restored to %s, but are %s", strings.Join(was, " "),
			strings.Join(voters, " "))
	}
}
