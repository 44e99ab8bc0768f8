package crashfault

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// armedStalls is how many classes of calls stall-point arms at first. With more, it would nearly always stall the most
// frequent call. With fewer, it would often wait for one that only a starting node makes.
const armedStalls = 3

var errNothingToStall = errors.New("the node made no file operation that could be stalled")

// choosesStall reports whether the fault is stall-point.
func (r *crashInjection) choosesStall() bool { return r.Action == "stall" && r.Pattern == "" }

// stallAnyCall stalls a call from a few random classes or, if the node makes none of those, its next call.
func (r *crashInjection) stallAnyCall(ctx context.Context) (nemesis.Installed, nemesis.Outcome) {
	classes := r.Coverage.Summary().SeenNow
	if r.During != nil {
		classes = r.During.Classes
	}
	classes = slices.DeleteFunc(classes,
		func(class string) bool { return crashpoint.OpOf(class) == crashpoint.Log })
	if r.During != nil { // the most frequent calls are those of the workload
		classes = classes[:len(classes)-len(classes)/3]
	}
	classes = nemesis.Shuffled(classes, r.scene.Rand)
	r.node = cmp.Or(r.subject(crashpoint.Load), r.order[0])
	for _, armed := range [][]string{classes[:min(armedStalls, len(classes))], classes} {
		a := crashpoint.Attempt{Trigger: r.Trigger, Plan: crashpoint.Plan{Points: map[string]crashpoint.Mode{}}}
		for _, class := range armed {
			a.Plan.Points[class] = crashpoint.Stall
		}
		var outcome nemesis.Outcome
		record, err := r.attempt(ctx, a, func(hit *nemesis.CrashPoint) { outcome = r.act(ctx, hit) })
		switch {
		case record.Hit != nil:
			outcome.CrashPoint = record
			return r, outcome.Unless(err)
		case err != nil: // the node may still be armed, and healing releases a call that it has stalled since
			return stalledCall{r.Executor, r.points, r.node}, nemesis.Outcome{Targets: []string{r.node}}.Unless(err)
		}
	}
	return nil, nemesis.Skipped(errNothingToStall)
}

// A stalledCall is a file operation that a node's disk is blocking.
type stalledCall struct {
	nemesis.Executor
	points crashpoint.Cluster
	node   string
}

// Heal implements Installed.
func (s stalledCall) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := s.Healing(ctx)
	defer cancel()
	report, err := s.points.CrashPoints(ctx, s.node, crashpoint.Request{Release: true})
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{s.node}}
	if err == nil && !report.Released {
		outcome.Notes = []string{"A stalled call ended before its fault was healed, because its node restarted."}
	}
	return outcome.Unless(err)
}

// StallPoint is stall@POINT at a point of its own choice.
var StallPoint = newStallPoint()

func newStallPoint() nemesis.Fault {
	f := Config{Action: "stall", Trigger: crashpoint.Load}.fault()
	f.Name, f.Strategy, f.Minimum, f.Value, f.Stalls = "stall-point", primitive.StalledDisk, 3, nemesis.Value{}, true
	f.Summary = "block one of the program's file operations while the rest of the node runs; the call proceeds later"
	f.Details = "It chooses among the kinds of calls that the nodes have made, so rare calls, such as those of a " +
		"snapshot, get their turn. " + primitive.StallDetails
	return f
}
