package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/nemesis/liveness"
)

// This file tests a cluster before a fault is healed, because a restart or a returning node cures most hangs.

const (
	// controlTime is how long a cluster without a fault gets to show the progress that a test will require of it, in
	// addition to its failover time.
	controlTime = 8 * time.Second
	// probeAfter is how long a test relies on the clients for a write. They may all be waiting for nodes that are down.
	probeAfter = time.Second
	// silenceTime is how long a test may keep nodes down although the others have already made progress.
	silenceTime = 2500 * time.Millisecond
	// progressPause is the time between two looks at a goal.
	progressPause = 40 * time.Millisecond
)

// errMissed means that the cluster has missed a goal, which the run has recorded.
var errMissed = errors.New("the cluster stopped making progress")

// A livenessTest requires progress of connected nodes that are a majority of every possible configuration.
type livenessTest struct {
	scene     *Scene
	connected []string
	situation string        // a clause that describes the fault
	grace     time.Duration // how long the nodes may need to restart and to reconnect
}

// canTestLiveness reports whether the scene's run can judge a livenessTest.
func (s *Scene) canTestLiveness() bool {
	_, judges := s.View.(liveness.Referee)
	_, watched := s.service(time.Now())
	return judges && watched && cluster.TraitsOf(s.Cluster).Leader
}

// A laggingError names the nodes that keep a goal from being reached.
type laggingError struct {
	nodes   []string
	details []string
}

func (e *laggingError) Error() string { return strings.Join(e.details, ", and ") }

// require repeats attempt until it succeeds. If the run's limit passes first, it records that and returns errMissed.
// Any other error means that the test says nothing about the system.
func (t livenessTest) require(ctx context.Context, goal liveness.Goal, attempt func() error) error {
	deadline := t.scene.View.(liveness.Referee).LivenessDeadline(goal, t.grace)
	if deadline == nil {
		return t.scene.expect(ctx, attempt)
	}
	for {
		over := deadline.Over() // before the last attempt, so that a stall cannot come between the two
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if exited := t.checkRunning(ctx); exited != nil {
			return exited
		}
		if over {
			var nodes []string
			if lagging, ok := errors.AsType[*laggingError](err); ok {
				nodes = lagging.nodes
			}
			deadline.Miss(t.situation+"; "+describe(err), nodes)
			return errMissed
		}
		Pause(ctx, progressPause)
	}
}

// checkRunning returns an error if a connected node has exited. The run judges that exit by itself.
func (t livenessTest) checkRunning(ctx context.Context) error {
	for _, id := range t.connected {
		if state, err := (Executor{t.scene.Cluster}).Process(ctx, id); err == nil && state.State != "running" {
			return fmt.Errorf("%s is %s", id, state.State)
		}
	}
	return nil
}

// expect is like require, but accuses nobody.
func (s *Scene) expect(ctx context.Context, attempt func() error) error {
	ctx, cancel := context.WithTimeout(ctx, controlTime+cluster.TraitsOf(s.Cluster).Failover)
	defer cancel()
	return Eventually(ctx, progressPause, attempt)
}

// written returns an attempt that succeeds once a write that began after this call was acknowledged.
func (s *Scene) written(nodes []string) func() error {
	since, probes := time.Now(), 0
	return func() error {
		if service, _ := s.service(since); service.Changed {
			return nil
		}
		if time.Since(since) > probeAfter {
			s.View.(liveness.Referee).ProbeWrite(nodes[probes%len(nodes)])
			probes++
		}
		return errors.New("every write failed")
	}
}

// caughtUp returns an attempt that succeeds once each member has applied what one of the possible leaders had applied
// when it was first seen to lead. Members that report no index only have to respond.
func (s *Scene) caughtUp(ctx context.Context, leaders, members []string) func() error {
	var leader string
	var target catchup.Target
	behind := Without(members, cluster.TraitsOf(s.Cluster).Witnesses...)
	return func() error {
		if leader == "" {
			claiming := s.View.Leaders(ctx)
			claiming = Without(claiming, Without(claiming, leaders...)...)
			if len(claiming) == 0 {
				return ErrNoLeader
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

// requireProgress requires a write, and then that the connected ones among members catch up with it.
func (t livenessTest) requireProgress(ctx context.Context, members []string) error {
	if err := t.require(ctx, liveness.Write, t.scene.written(t.connected)); err != nil {
		return err
	}
	// A system whose leader is appointed from outside may keep one that its peers cannot reach.
	patience := electionWait + cluster.TraitsOf(t.scene.Cluster).Failover
	if t.scene.AwaitLeaderOtherThan(ctx, patience, Without(IDs(t.scene.Cluster), t.connected...)...) == "" {
		// The write may have been the old leader's last.
		if err := t.require(ctx, liveness.Write, t.scene.written(t.connected)); err != nil {
			return err
		}
		return errors.New("writes succeeded, but no connected node leads")
	}
	members = slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !slices.Contains(t.connected, id) })
	return t.require(ctx, liveness.CatchUp, t.scene.caughtUp(ctx, t.connected, members))
}

// requireLastingService requires another write once the nodes that are down have been silent for silenceTime. Some
// systems stop serving only when their failure detector gives up on a member.
func (t livenessTest) requireLastingService(ctx context.Context, downSince time.Time) error {
	if rest := silenceTime - time.Since(downSince); rest <= 0 || !Pause(ctx, rest) {
		return nil
	}
	return t.require(ctx, liveness.Write, t.scene.written(t.connected))
}

// expectProgress is the control of a test. It returns an error unless the members make the same progress without a
// fault.
func (s *Scene) expectProgress(ctx context.Context, members []string) error {
	if err := s.expect(ctx, s.written(members)); err != nil {
		return err
	}
	return s.expect(ctx, s.caughtUp(ctx, members, members))
}

// usesConsensus reports whether the system has terms and no coordinator. The quorum of any other may shrink to the
// nodes that keep up.
func (s *Scene) usesConsensus(ctx context.Context) bool {
	status, _ := s.Status(ctx, s.Leader)
	return status.Term > 0 && len(cluster.TraitsOf(s.Cluster).Services) == 0
}

// situation describes a test in which some nodes are down in the way that kind names.
func situation(down []string, kind string, connected []string) string {
	if len(down) == 0 {
		return "all nodes were connected"
	}
	return fmt.Sprintf("%s stayed connected, with %s %s", strings.Join(connected, " "), strings.Join(down, " "), kind)
}
