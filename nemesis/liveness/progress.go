package liveness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/nemesis"
)

// This file tests a cluster before a fault is healed, because a restart or a returning node cures most hangs.

const (
	// ControlTime is how long a cluster without a fault gets to show the progress that a test will require of it, in
	// addition to its failover time.
	ControlTime = 8 * time.Second
	// probeAfter is how long a test relies on the clients for a write. They may all be waiting for nodes that are down.
	probeAfter = time.Second
	// SilenceTime is how long a test may keep nodes down although the others have already made progress. Some systems
	// stop serving only when their failure detector gives up on a member.
	SilenceTime = 2500 * time.Millisecond
	// PollInterval is the time between two looks at a goal.
	PollInterval = 40 * time.Millisecond
	// exitInterval is the time between two looks at the processes, each of which may be a request to a Docker daemon.
	exitInterval = time.Second
)

// ErrMissed means that the cluster has missed a goal, which the run has recorded.
var ErrMissed = errors.New("the cluster stopped making progress")

// A Test requires progress of connected nodes that are a majority of every possible configuration.
type Test struct {
	Scene     *nemesis.Scene
	Connected []string
	Situation string        // a clause that describes the fault
	Grace     time.Duration // how long the nodes may need to restart and to reconnect
}

// CanTest reports whether the scene's run can judge a livenessTest.
func CanTest(s *nemesis.Scene) bool {
	_, judges := s.View.(Referee)
	_, watched := s.Service(time.Now())
	return judges && watched && cluster.TraitsOf(s.Cluster).Leader
}

// A laggingError names the nodes that keep a goal from being reached.
type laggingError struct {
	nodes   []string
	details []string
}

func (e *laggingError) Error() string { return strings.Join(e.details, ", and ") }

// Require repeats attempt until it succeeds. If the run's limit passes first, it records that and returns errMissed.
// Any other error means that the test says nothing about the system.
func (t Test) Require(ctx context.Context, goal Goal, attempt func() error) error {
	deadline := t.Scene.View.(Referee).LivenessDeadline(goal, t.Grace)
	if deadline == nil {
		return Expect(ctx, t.Scene, attempt)
	}
	for looked := time.Now(); ; {
		over := deadline.Over() // before the last attempt, so that a stall cannot come between the two
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if over || time.Since(looked) >= exitInterval {
			if exited := t.CheckRunning(ctx); exited != nil {
				return exited
			}
			looked = time.Now()
		}
		if over {
			var nodes []string
			if lagging, ok := errors.AsType[*laggingError](err); ok {
				nodes = lagging.nodes
			}
			deadline.Miss(t.Situation+"; "+nemesis.SummarizeError(err), nodes)
			return ErrMissed
		}
		nemesis.Pause(ctx, PollInterval)
	}
}

// CheckRunning returns an error if a connected node has exited. The run judges that exit by itself.
func (t Test) CheckRunning(ctx context.Context) error {
	for _, id := range t.Connected {
		if state, err := (nemesis.Executor{Cluster: t.Scene.Cluster}).Process(ctx, id); err == nil && state.State != "running" {
			return fmt.Errorf("%s is %s", id, state.State)
		}
	}
	return nil
}

// Expect is like require, but accuses nobody.
func Expect(ctx context.Context, s *nemesis.Scene, attempt func() error) error {
	ctx, cancel := context.WithTimeout(ctx, ControlTime+cluster.TraitsOf(s.Cluster).Failover)
	defer cancel()
	return nemesis.Eventually(ctx, PollInterval, attempt)
}

// Written returns an attempt that succeeds once a write that began after this call was acknowledged.
func Written(s *nemesis.Scene, nodes []string) func() error {
	since, probes := time.Now(), 0
	return func() error {
		if service, _ := s.Service(since); service.Changed {
			return nil
		}
		if time.Since(since) > probeAfter {
			s.View.(Referee).ProbeWrite(nodes[probes%len(nodes)])
			probes++
		}
		return errors.New("every write failed")
	}
}

// CaughtUp returns an attempt that succeeds once each member has applied what one of the possible leaders had applied
// when it was first seen to lead. Members that report no index only have to respond.
func CaughtUp(ctx context.Context, s *nemesis.Scene, leaders, members []string) func() error {
	var leader string
	var target catchup.Target
	behind := nemesis.Without(members, cluster.TraitsOf(s.Cluster).Witnesses...)
	return func() error {
		if leader == "" {
			claiming := s.View.Leaders(ctx)
			claiming = nemesis.Without(claiming, nemesis.Without(claiming, leaders...)...)
			if len(claiming) == 0 {
				return nemesis.ErrNoLeader
			}
			status, err := s.Status(ctx, claiming[len(claiming)-1])
			if err != nil {
				return err
			}
			leader, target = claiming[len(claiming)-1], catchup.Target(status.Applied)
		}
		lagging := new(laggingError)
		for _, id := range behind {
			switch status, err := s.Status(ctx, id); {
			case err != nil:
				lagging.details = append(lagging.details, id+" does not respond")
			case !target.Reached(status.Applied):
				lagging.details = append(lagging.details,
					fmt.Sprintf("%s has applied %d of the %d entries of %s", id, status.Applied, target, leader))
			default:
				continue
			}
			lagging.nodes = append(lagging.nodes, id)
		}
		if behind = lagging.nodes; len(behind) > 0 {
			return lagging
		}
		return nil
	}
}

// RequireProgress requires a write, and then that the connected ones among members catch up with it.
func (t Test) RequireProgress(ctx context.Context, members []string) error {
	if err := t.Require(ctx, Write, Written(t.Scene, t.Connected)); err != nil {
		return err
	}
	// A system whose leader is appointed from outside may keep one that its peers cannot reach.
	patience := nemesis.ElectionWait + cluster.TraitsOf(t.Scene.Cluster).Failover
	if t.Scene.AwaitLeaderOtherThan(ctx, patience, nemesis.Without(nemesis.IDs(t.Scene.Cluster), t.Connected...)...) == "" {
		// The write may have been the old leader's last.
		if err := t.Require(ctx, Write, Written(t.Scene, t.Connected)); err != nil {
			return err
		}
		return errors.New("writes succeeded, but no connected node leads")
	}
	members = slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !slices.Contains(t.Connected, id) })
	return t.Require(ctx, CatchUp, CaughtUp(ctx, t.Scene, t.Connected, members))
}

// ExpectProgress is the control of a test. It returns an error unless the members make the same progress without a
// fault.
func ExpectProgress(ctx context.Context, s *nemesis.Scene, members []string) error {
	if err := Expect(ctx, s, Written(s, members)); err != nil {
		return err
	}
	return Expect(ctx, s, CaughtUp(ctx, s, members, members))
}

// UsesConsensus reports whether the system has terms and no coordinator. The quorum of any other may shrink to the
// nodes that keep up.
func UsesConsensus(ctx context.Context, s *nemesis.Scene) bool {
	status, _ := s.Status(ctx, s.Leader)
	return status.Term > 0 && len(cluster.TraitsOf(s.Cluster).Services) == 0
}

// Situation describes a test in which some nodes are down in the way that kind names.
func Situation(down []string, kind string, connected []string) string {
	if len(down) == 0 {
		return "all nodes were connected"
	}
	return fmt.Sprintf("%s stayed connected, with %s %s", strings.Join(connected, " "), strings.Join(down, " "), kind)
}

// OwesProgress reports whether any connected majority of the nodes must make progress, and the run can test that.
func OwesProgress(ctx context.Context, s *nemesis.Scene) bool {
	return !cluster.IsSequential(s.Cluster) && CanTest(s) && UsesConsensus(ctx, s)
}

// WriterOf returns what sends the writes of a fault, which are not part of the history.
func WriterOf(s *nemesis.Scene) (Writer, error) {
	if writer, writes := s.View.(Writer); writes && writer.CanFlood() {
		return writer, nil
	}
	return nil, errors.New("it needs the workload registers, with values of up to 1 KiB")
}
