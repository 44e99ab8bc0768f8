// Package adaptercheck turns the record of a short run into the lines that `coup doctor` prints about a system: whether
// each request works at each node, and which key or method to change if it does not.
package adaptercheck

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/cluster"
	"coup/history"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// Fault is the fault with which the run restarts a node.
const Fault = "kill-node"

// maxError is the number of bytes of an error that a line quotes.
const maxError = 100

// Checks returns the lines for a run. trial holds the steps of its trial of the membership requests.
func Checks(r rundir.Record, report checker.Report, trial []reconfig.TrialStep, t cluster.Traits) []cluster.Capability {
	calm := record.Never // until the first fault
	if len(r.Faults) > 0 {
		calm = r.Faults[0].Start
	}
	var checks []cluster.Capability
	if r.Info.Timeline.Load > 0 {
		checks = append(checks, role(r.Observations, r.Info.Check.Members, calm, t))
		checks = append(checks, operations(r.Ops, calm)...)
		checks = append(checks, load(r.Info)...)
	}
	checks = append(checks, restart(r.Faults, report)...)
	for _, step := range trial {
		checks = append(checks, cluster.Capability{Name: step.Name, OK: step.Remedy == "", Detail: step.Detail,
			Remedy: step.Remedy})
	}
	if len(trial) == 0 && r.Info.Timeline.Load > 0 {
		checks = append(checks, cluster.Capability{Name: "membership", Optional: true, Detail: "not tried",
			Remedy: "it needs 3 nodes and the table [membership]; see docs/guides/membership.md"})
	}
	crashed := crashes(report)
	checks = slices.Concat(checks, crashed, failures(report, trial, len(crashed) > 0))
	for i, c := range checks {
		if len(crashed) > 0 && !c.Optional { // the crash may be why it failed, and no setting cures that
			checks[i].Remedy = ""
		}
	}
	for i := range checks {
		checks[i].Detail, checks[i].Remedy = format.Visible(checks[i].Detail), format.Visible(checks[i].Remedy)
	}
	return checks
}

// role describes the last status of each node before a time.
func role(observations []record.Observation, nodes []string, until time.Duration, t cluster.Traits) cluster.Capability {
	if !t.Leader {
		return cluster.Capability{Name: "role", Optional: true, Detail: "the nodes respond, but report no leader",
			Remedy: "add the method role to the client, so that faults can aim at the leader"}
	}
	last := map[string]record.Observation{}
	for _, o := range observations {
		if o.Time < until && o.Error == "" {
			last[o.Node] = o
		}
	}
	var roles []string
	leaders := 0
	for _, node := range nodes {
		roles = append(roles, node+" "+cmp.Or(last[node].Role, "none"))
		if last[node].Role == "leader" && len(last[node].Of) == 0 {
			leaders++
		}
	}
	c := cluster.Capability{Name: "role", OK: leaders <= 1, Detail: strings.Join(roles, ", ")}
	if !c.OK {
		c.Remedy = "make the client's role ask the node in url; if it does, make start or [formation] form one cluster"
	}
	return c
}

// A tally counts the results of one operation at one node.
type tally struct {
	served, unknown int
	err             string // the latest
}

// operations describes, for each operation, which nodes have served it before a time.
func operations(ops []history.Op, until time.Duration) (checks []cluster.Capability) {
	tallies := map[string]map[string]tally{}
	for _, op := range ops {
		if op.Return >= until {
			continue
		}
		name := op.F.String()
		if tallies[name] == nil {
			tallies[name] = map[string]tally{}
		}
		t := tallies[name][op.Asked]
		if !requests.Refused(&op) {
			t.served++
		} else if t.err = op.Error; op.Outcome == history.Info {
			t.unknown++
		}
		tallies[name][op.Asked] = t
	}
	for _, name := range slices.Sorted(maps.Keys(tallies)) {
		checks = append(checks, operation(name, tallies[name]))
	}
	return checks
}

func operation(name string, byNode map[string]tally) cluster.Capability {
	var serving, failing []string
	var worst tally
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		if t := byNode[node]; t.served > 0 {
			serving = append(serving, node)
		} else if failing = append(failing, node); t.unknown >= worst.unknown {
			worst = t
		}
	}
	var parts []string
	if len(serving) > 0 {
		parts = append(parts, "works at "+strings.Join(serving, ", "))
	}
	if len(failing) > 0 {
		parts = append(parts, fmt.Sprintf("fails at %s (%s)", strings.Join(failing, ", "), format.Shorten(worst.err, maxError)))
	}
	c := cluster.Capability{Name: name, OK: len(serving) > 0, Detail: strings.Join(parts, "; ")}
	switch {
	case !c.OK:
		c.Remedy = "make the client's method " + name + " succeed at some node, or do not declare it"
	case worst.unknown > 0:
		c.OK, c.Optional = false, true
		c.Remedy = "if that error proves that " + name + " had no effect, raise coup.Refused: unknown outcomes weaken a test"
	}
	return c
}

// load describes the rate that the run has found.
func load(info rundir.Info) []cluster.Capability {
	var options struct{ Rate float64 }
	if json.Unmarshal(info.Options, &options) != nil {
		return nil
	}
	return []cluster.Capability{{Name: "load", OK: true, Detail: fmt.Sprintf("%.0f operations a second", options.Rate)}}
}

// restart describes the first restart of a node, if the run got that far.
func restart(events []nemesis.Event, report checker.Report) []cluster.Capability {
	i := slices.IndexFunc(events, func(e nemesis.Event) bool { return e.Phase == nemesis.Heal })
	if i < 0 {
		return nil
	}
	node := strings.Join(events[i].Targets, ", ")
	down := func(r record.Reason) bool {
		return r.Verdict == record.Unavailable || r.Checker == checker.NameProcesses && r.Verdict != record.Pass &&
			r.Anomaly != nil && r.Anomaly.At >= events[0].Start
	}
	if events[i].Result == nemesis.ResultHealed && !slices.ContainsFunc(report.Reasons, down) {
		return []cluster.Capability{{Name: "restart", OK: true, Detail: node + " was killed, and serves again"}}
	}
	return []cluster.Capability{{Name: "restart", Detail: node + " was killed, and the cluster did not recover",
		Remedy: "start also restarts a node with its data: move arguments for the first start to [formation]"}}
}

// isCrash reports whether an anomaly is the crash of a node that had started. One that cannot restart may only have the
// wrong arguments.
func isCrash(kind record.AnomalyKind) bool {
	return kind == record.AnomalyExit || kind == record.AnomalyLoggedCrash
}

// crashes returns a line for each distinct crash, with the title that a run gives it.
func crashes(report checker.Report) (checks []cluster.Capability) {
	for _, f := range report.DistinctFailures {
		if !isCrash(f.Kind) {
			continue
		}
		var others []string
		for _, i := range f.Reasons {
			if a := report.Reasons[i].Anomaly; a != nil {
				others = append(others, nemesis.Without(a.Nodes, slices.Concat(f.Nodes, others)...)...)
			}
		}
		c := cluster.Capability{Name: "crash", Detail: f.Title}
		if len(others) > 0 {
			c.Detail += " (" + format.List(others) + " too)"
		}
		checks = append(checks, c)
	}
	return checks
}

// failures returns a line for each finding of the run, except for crashes, a lack of testing, and the consequences of a
// failed trial.
func failures(report checker.Report, trial []reconfig.TrialStep, crashed bool) (checks []cluster.Capability) {
	trialFailed := slices.ContainsFunc(trial, func(s reconfig.TrialStep) bool { return s.Remedy != "" })
	for _, r := range report.Reasons {
		switch {
		case r.Verdict == record.Pass, r.Gap != "", r.Verdict == record.Inconclusive && trialFailed:
			continue
		case crashed && r.Verdict == record.Harness && trialFailed:
			continue
		case crashed && r.Verdict == record.Violation && r.Anomaly != nil && isCrash(r.Anomaly.Kind):
			continue
		}
		checks = append(checks, cluster.Capability{Name: cmp.Or(r.Checker, "run"), Detail: r.Text, Remedy: r.Hint})
	}
	const listed = 3
	return checks[:min(len(checks), listed)]
}
