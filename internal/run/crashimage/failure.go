package crashimage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/imagetrial"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// recordOf returns the facts of a trial that had a problem, without its events.
func (e *explorer) recordOf(t *trial) imagetrial.Record {
	p := t.problem
	if p.outage == "" {
		return imagetrial.Record{Members: t.members, Incidents: p.incidents}
	}
	missed := record.Incident{Kind: record.IncidentDeadline, Node: p.node, At: time.Since(e.Clock), Limit: t.took,
		Detail: p.outage}
	if e.beforeWorkload(t.state.instant) {
		for _, s := range t.state.chain() {
			missed.Hits = append(missed.Hits, record.CrashHit{Node: t.key.node, Point: s.name})
		}
	}
	return imagetrial.Record{Members: t.members, Incidents: []record.Incident{missed}}
}

// reasons returns the judgment of a trial that had a problem.
func (e *explorer) reasons(t *trial) []record.Reason {
	if t.problem.outage == "" {
		return t.problem.reasons
	}
	return e.recordOf(t).Reasons(e.Exits)
}

// signature returns the signature that the problem of a trial would have as a failure.
func (e *explorer) signature(t *trial) string {
	r := e.reasons(t)[0]
	if t.problem.outage == "" {
		r.Verdict = record.Violation
	}
	for _, f := range failure.Group([]record.Reason{r}, failure.Run{Members: t.members}) {
		return f.Signature
	}
	return ""
}

// summary returns the problem of a trial without a final period.
func (e *explorer) summary(t *trial) string {
	return strings.TrimSuffix(cmp.Or(t.problem.outage, e.reasons(t)[0].Text), ".")
}

// describeCrash returns the beginning of a sentence about a state.
func (e *explorer) describeCrash(s *state) string {
	var hits []string
	for _, crash := range s.chain() {
		hits = append(hits, fmt.Sprintf("%q (%s)", crash.name, crash.crash.Mode))
	}
	when := "in the first start"
	if !e.beforeWorkload(s.instant) {
		when = "at " + format.Time(s.instant.Sub(e.Clock))
	}
	return fmt.Sprintf("The image of %s at %s, %s", s.source.trace.Node, strings.Join(hits, " and then "), when)
}

// events describes the crashes of a trial as a fault of the search, which a replay can inject into a live cluster.
func (e *explorer) events(t *trial) []nemesis.Event {
	s, firstStart := t.state, e.beforeWorkload(t.state.instant)
	var hits []*nemesis.CrashPoint
	for i, crash := range s.chain() {
		hit := &nemesis.CrashPoint{Node: t.key.node, Trigger: crashpoint.Restart, Image: true,
			Hit: &crashpoint.Hit{Point: crash.name, Mode: crash.crash.Mode, Seen: crash.seen}}
		switch {
		case firstStart:
			hit.Trigger = crashpoint.FirstStart
		case i == 0:
			hit.Trigger = cmp.Or(e.Coverage.TriggerFor(crash.name, e.Triggers), crashpoint.Load)
		}
		if i > 1 {
			hits[i-1].Then = hit
		}
		hits = append(hits, hit)
	}
	targets := []string{t.key.node}
	// Wrong data or an outage may also need the restart of the other nodes.
	if len(t.members) > 1 && (s.allLose || t.problem.outage != "" || t.problem.ops != nil) {
		hits[0].Scope, targets = crashpoint.All, t.members
	}
	dead := map[string]cluster.ProcessState{}
	for _, g := range t.guests {
		if slices.Contains(targets, g.launch.ID) {
			dead[g.launch.ID] = cluster.ProcessState{State: "dead", Lost: &g.image.Lost}
		}
	}
	at := max(s.instant.Sub(e.Clock), time.Millisecond) // the nodes start before the run's clock does
	install := nemesis.Event{ID: e.LastID + 1 + len(e.Failures), Fault: crashfault.SearchName, Seed: &e.Seed,
		Phase: nemesis.Install, Start: at, End: at, FirstStart: firstStart}
	heal := install
	install.Outcome = nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, CrashPoint: hits[0]}
	heal.Phase, heal.Outcome = nemesis.Heal, nemesis.Outcome{Result: nemesis.ResultHealed, Targets: targets}
	if install.Processes = dead; len(hits) > 1 { // the losses are those of the last crash
		heal.CrashPoint = hits[1]
	}
	return []nemesis.Event{install, heal}
}

// failureOf returns the failure that a confirmation has shown.
func (e *explorer) failureOf(t *trial) Failure {
	facts := e.recordOf(t)
	facts.Events, facts.RestartedAgain = e.events(t), t.restartedAgain
	facts.ChangedWorkDir = e.Environment.ChangedWorkDir(t.key.node, e.Clock.Add(e.Timeline.Load))
	facts.Outside = imagetrial.ChangedAfter(e.written, t.state.instant)
	return Failure{Failure: facts.Failure(e.reasons(t), t.problem.ops, e.Known), Events: facts.Events,
		Trials: []imagetrial.Record{facts}}
}

// maxKept is the number of failures whose images are kept.
const maxKept = 5

// keep builds the images of a confirmation again in the run's directory, and copies the nodes' logs next to them. It
// returns their paths, that of the node that crashed first.
func (e *explorer) keep(t *trial) (paths []string) {
	if len(e.Failures) >= maxKept {
		return nil
	}
	name := func(node string) string { return path.Join("nodes", node, fmt.Sprint("image-", len(e.Failures)+1)) }
	kept, err := e.prepare(t.state, true, func(node string) disktrace.Image {
		return disktrace.Image{Dir: filepath.Join(e.Dir, name(node))}
	})
	if kept == nil {
		e.note("The images of a failure could not be kept: %v.", cmp.Or(err, fs.ErrNotExist))
		return nil
	}
	for _, g := range kept.guests {
		node := g.launch.ID
		log, failed := os.ReadFile(filepath.Join(e.shared.dir, "nodes", node, "node.log"))
		// A run searches the files that end in .log for crashes of its own.
		err = errors.Join(err, failed, os.WriteFile(g.image.Dir+LogSuffix, log, 0o644), makePortable(g.image.Dir))
		if paths = append(paths, name(node)); node == t.key.node {
			paths[0], paths[len(paths)-1] = paths[len(paths)-1], paths[0]
		}
	}
	if err != nil {
		e.note("The images of a failure could not be kept completely: %v.", err)
	}
	return paths
}

// LogSuffix turns the path of a kept image into that of the log of the node that was started on it.
const LogSuffix = ".txt"

// makePortable prepares a directory for archiving: it removes sockets and the like, and gives the rest to this user.
func makePortable(dir string) error {
	return filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
			return os.Remove(file)
		}
		return os.Lchown(file, os.Getuid(), os.Getgid())
	})
}
