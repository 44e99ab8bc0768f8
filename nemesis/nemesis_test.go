package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"coup/internal/testing/fakecluster"

	"github.com/stretchr/testify/require"
)

type fake = fakecluster.Cluster

var newFake = fakecluster.New

type leaders []string

func (l leaders) Leaders(context.Context) []string { return l }

func seeded(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

func TestEveryFaultIsInstalledProvenAndHealed(t *testing.T) {
	for _, fault := range All() {
		for seed := range uint64(20) {
			t.Run(fmt.Sprintf("%s/%d", fault.Name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFake(5)
					require.NoError(t, fault.Check(f))
					in, out := fault.Install(t.Context(), f, leaders{"n2"}, seeded(seed))
					require.Equal(t, ResultInstalled, out.Result, out.Reason)
					f.Mu.Lock()
					require.False(t, f.Whole())
					f.Mu.Unlock()
					require.NotEmpty(t, out.Targets)

					cancelled, cancel := context.WithCancel(t.Context())
					cancel()
					healed := in.Heal(cancelled)
					require.Equal(t, ResultHealed, healed.Result, healed.Reason)
					require.True(t, f.Whole())
					require.Equal(t, ResultHealed, in.Heal(t.Context()).Result, "healing twice")
				})
			})
		}
	}
}

// Catches healing that waits for a permanently lost node, and healing that succeeds although other nodes are dead.
func TestLostNodesAreNotAwaited(t *testing.T) {
	for _, fails := range [][]string{nil, {"restart"}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(3)
			in, out := named("kill-all").Install(t.Context(), f, leaders{"n2"}, seeded(1))
			require.Equal(t, ResultInstalled, out.Result, out.Reason)
			f.Gone, f.Fails = "n1", fails
			healed := in.Heal(t.Context())
			require.Equal(t, fails == nil, healed.Result == ResultHealed, healed.Reason)
			require.Equal(t, "dead", f.Processes["n1"].State)
		})
	}
}

// Catches a fault or its healing that counts as proven only because the cluster reported success. New faults are
// covered automatically.
func TestNoFaultTrustsTheCluster(t *testing.T) {
	for _, fault := range All() {
		for _, lie := range []string{"cut", "degrade", "kill", "pause", "restore", "repair", "restart", "resume"} {
			for _, fails := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/%v", fault.Name, lie, fails), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := newFake(5)
						lies := []string{lie}
						if f.Pretends = lies; fails {
							f.Pretends, f.Fails = nil, lies
						}
						in, out := fault.Install(t.Context(), f, leaders{"n2"}, seeded(1))
						if slices.Contains(f.Asked, lie) {
							require.Equal(t, ResultIndeterminate, out.Result)
							return
						}
						require.Equal(t, ResultInstalled, out.Result, out.Reason)
						out = in.Heal(t.Context())
						if slices.Contains(f.Asked, lie) {
							require.Equal(t, ResultNotHealed, out.Result)
							require.NotEmpty(t, out.Reason)
						}
					})
				})
			}
		}
	}
}

// Catches the same mistake in faults that take a value or send admin commands.
func TestIneffectiveFaultsAreDetected(t *testing.T) {
	for _, c := range []struct {
		lie, fault string
		install    Result
		heal       Result
	}{
		{"cut", "isolate-leader", ResultIndeterminate, ResultHealed},
		{"cut", "split", ResultIndeterminate, ResultHealed},
		{"cut", "one-way", ResultIndeterminate, ResultHealed},
		{"cut", "crash-bridge", ResultIndeterminate, ResultHealed},
		{"cut", "majorities-ring", ResultIndeterminate, ResultHealed},
		{"cut", "flapping", ResultIndeterminate, ResultHealed},
		{"cut", "swizzle", ResultIndeterminate, ResultHealed},
		{"cut", "leader-churn", ResultIndeterminate, ResultHealed},
		{"restore", "flapping", ResultInstalled, ResultNotHealed},
		{"restore", "swizzle", ResultInstalled, ResultNotHealed},
		{"restore", "grudges", ResultInstalled, ResultNotHealed},
		{"degrade", "loss", ResultIndeterminate, ResultHealed},
		{"degrade", "duplicate", ResultIndeterminate, ResultHealed},
		{"degrade", "corrupt", ResultIndeterminate, ResultHealed},
		{"degrade", "rate", ResultIndeterminate, ResultHealed},
		{"degrade", "slow", ResultIndeterminate, ResultHealed},
		{"degrade", "delay", ResultIndeterminate, ResultHealed},
		{"degrade", "reorder", ResultIndeterminate, ResultHealed},
		{"degrade", "half-open", ResultIndeterminate, ResultHealed},
		{"repair", "loss", ResultInstalled, ResultNotHealed},
		{"repair", "duplicate", ResultInstalled, ResultNotHealed},
		{"repair", "corrupt", ResultInstalled, ResultNotHealed},
		{"repair", "rate", ResultInstalled, ResultNotHealed},
		{"repair", "slow", ResultInstalled, ResultNotHealed},
		{"repair", "delay", ResultInstalled, ResultNotHealed},
		{"repair", "reorder", ResultInstalled, ResultNotHealed},
		{"repair", "half-open", ResultInstalled, ResultNotHealed},
		{"restore", "split", ResultInstalled, ResultNotHealed},
		{"restore", "crash-bridge", ResultInstalled, ResultNotHealed},
		{"kill", "kill-leader", ResultIndeterminate, ResultNotHealed},
		{"kill", "kill-all", ResultIndeterminate, ResultNotHealed},
		{"restart", "kill-leader", ResultInstalled, ResultNotHealed},
		{"restart", "crash-bridge", ResultInstalled, ResultNotHealed},
		{"pause", "pause-leader", ResultIndeterminate, ResultHealed},
		{"resume", "pause-leader", ResultInstalled, ResultNotHealed},
		{"kill", "kill=minority", ResultIndeterminate, ResultNotHealed},
		{"kill", "kill=break-quorum", ResultIndeterminate, ResultNotHealed},
		{"restart", "kill=majority", ResultInstalled, ResultNotHealed},
		{"pause", "pause=spare-quorum", ResultIndeterminate, ResultHealed},
		{"resume", "pause=followers", ResultInstalled, ResultNotHealed},
		{"cut", "isolate=one", ResultIndeterminate, ResultHealed},
		{"restore", "isolate=all", ResultInstalled, ResultNotHealed},
	} {
		t.Run(c.lie+" "+c.fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, how := range []string{"lies", "fails"} {
					f := reporters(5)
					if how == "lies" {
						f.Pretends = []string{c.lie}
					} else {
						f.Fails = []string{c.lie}
					}
					faults, err := Parse(c.fault)
					require.NoError(t, err)
					in, out := faults[0].Install(t.Context(), f, leaders{"n1"}, seeded(1))
					require.Equal(t, c.install, out.Result, how)
					out = in.Heal(t.Context())
					if how == "fails" && c.lie == "kill" {
						continue // nothing was killed, and the cluster reported that
					}
					require.Equal(t, c.heal, out.Result, how)
					if c.heal != ResultHealed {
						require.NotEmpty(t, out.Reason)
					}
				}
			})
		})
	}
}

func TestSkippedWithoutALeader(t *testing.T) {
	for _, fault := range All() {
		f := newFake(5)
		_, out := fault.Install(t.Context(), f, leaders{}, seeded(1))
		require.Equal(t, ResultSkipped, out.Result, fault.Name)
		require.NotEmpty(t, out.Reason)
		require.True(t, f.Whole())
	}
}

func TestTheLeaderWithTheHighestTermIsTargeted(t *testing.T) {
	_, out := KillLeader.Install(t.Context(), newFake(5), leaders{"n4", "n2"}, seeded(1))
	require.Equal(t, []string{"n2"}, out.Targets)
}

func TestPartitionsLeaveAMajority(t *testing.T) {
	for _, nodes := range []int{3, 4, 5, 7} {
		for seed := range uint64(50) {
			f := newFake(nodes)
			_, out := Split.Install(t.Context(), f, leaders{"n1"}, seeded(seed))
			require.Len(t, out.Targets, (nodes-1)/2, "the minority of %d", nodes)
			require.Len(t, out.Links, 2*len(out.Targets)*(nodes-len(out.Targets)))
		}
	}
}

// Catches a cut that leaves the leader a majority in both directions. It would change nothing.
func TestOneWayTakesTheLeadersMajority(t *testing.T) {
	for _, nodes := range []int{3, 4, 5, 7} {
		directions, sizes := map[bool]bool{}, map[int]bool{}
		for seed := range uint64(50) {
			_, out := named("one-way").Install(t.Context(), newFake(nodes), leaders{"n1"}, seeded(seed))
			outgoing := out.Links[0].From == "n1"
			for _, l := range out.Links {
				require.Equal(t, outgoing, l.From == "n1")
				require.Equal(t, !outgoing, l.To == "n1")
			}
			reached := nodes - len(out.Links)
			require.LessOrEqual(t, reached, nodes/2, "the leader and those not cut off")
			directions[outgoing], sizes[len(out.Links)] = true, true
		}
		require.Len(t, directions, 2)
		require.True(t, sizes[nodes-1])
		require.True(t, sizes[nodes-nodes/2])
	}
}

func TestSplitTakesTheLeaderToEitherSide(t *testing.T) {
	sides := map[bool]bool{}
	for seed := range uint64(30) {
		_, out := Split.Install(t.Context(), newFake(5), leaders{"n1"}, seeded(seed))
		sides[slices.Contains(out.Targets, "n1")] = true
	}
	require.Len(t, sides, 2)
}

func TestTooFewNodes(t *testing.T) {
	for _, fault := range All() {
		err := fault.Check(newFake(1))
		if fault.Name == "kill-all" {
			require.NoError(t, err)
			continue
		}
		require.Regexp(t, `at least \d+ nodes`, err, fault.Name)
	}
}

func TestParse(t *testing.T) {
	names := func(faults []Fault) (names []string) {
		for _, f := range faults {
			names = append(names, f.Name)
		}
		return names
	}
	for list, want := range map[string][]string{
		"split":                    {"split"},
		"pause-leader,kill-leader": {"kill-leader", "pause-leader"},
		"leader, kill-leader":      {"kill-leader", "isolate-leader", "pause-leader", "stop-leader", "remove-leader"},
		"none":                     nil,
		"all":                      names(Where(func(f Fault) bool { return !f.OnRequest && !f.Failpoints })),
	} {
		faults, err := Parse(list)
		require.NoError(t, err, list)
		require.Equal(t, want, names(faults), list)
	}
	for list, hint := range map[string]string{
		"kill-leder": `did you mean "kill-leader"?`,
		"":           `there is no fault ""`,
		"meteor":     "`coup faults` lists the available faults",
	} {
		_, err := Parse(list)
		require.ErrorContains(t, err, hint)
	}
}

func TestPlan(t *testing.T) {
	timing := Timing{Start: 3 * time.Second, End: 3*time.Second + time.Duration(len(All())+1)*defaultInterval}
	for seed := range uint64(100) {
		plan := Plan(seeded(seed), All(), timing)
		require.GreaterOrEqual(t, len(plan), len(All()), "every kind at least once")
		seen := map[string]int{}
		last := timing.Start
		for i, p := range plan {
			require.Equal(t, i+1, p.ID)
			require.GreaterOrEqual(t, p.At, last, "no two overlap")
			require.Greater(t, p.HealAt, p.At+2*time.Second)
			last = p.HealAt
			seen[p.Fault]++
			if i == len(All())-1 {
				require.Len(t, seen, len(All()), "a deck holds every kind once")
			}
		}
		require.Less(t, last, timing.End)
		require.Equal(t, plan, Plan(seeded(seed), All(), timing), "the same seed, the same plan")
	}
	require.Empty(t, Plan(seeded(1), nil, timing))
}

func TestRetryLeavesHalfOfTheWindow(t *testing.T) {
	p := Planned{At: 10 * time.Second, HealAt: 14 * time.Second}
	_, ok := p.Retry(11 * time.Second)
	require.True(t, ok)
	_, ok = p.Retry(12 * time.Second)
	require.False(t, ok)
}

// Catches a bridge that crashes only once, crashes that are not counted, pauses between crashes that are out of bounds,
// and failed crashes that are not reported.
func TestTheBridgeCrashesUntilItIsHealed(t *testing.T) {
	f := newFake(5)
	f.Virtual = true
	in, out := crashBridge.Install(t.Context(), f, leaders{"n1"}, seeded(3))
	require.Equal(t, ResultInstalled, out.Result, out.Reason)
	require.NotContains(t, out.Targets, "n1")
	bridge := in.(Periodic)
	var passed time.Duration
	for passed < 10*time.Second {
		rest := bridge.Rest()
		require.Greater(t, rest, 40*time.Millisecond)
		require.Less(t, rest, 1600*time.Millisecond)
		passed += rest
		bridge.Act(t.Context())
	}
	healed := in.Heal(t.Context())
	require.Equal(t, ResultHealed, healed.Result, healed.Reason)
	require.Greater(t, healed.Crashes, 3)
	require.Equal(t, len(f.Present)+healed.Crashes, f.PIDs, "each crash is counted, and followed by a start")

	for _, call := range []string{"kill", "restart"} {
		f = newFake(5)
		f.Virtual = true
		in, out = crashBridge.Install(t.Context(), f, leaders{"n1"}, seeded(3))
		require.Equal(t, ResultInstalled, out.Result, out.Reason)
		f.Fails = []string{call}
		play(t, in, 4)
		require.Negative(t, in.(Periodic).Rest())
		f.Fails = nil
		require.Contains(t, in.Heal(t.Context()).StepError(), call+" failed")
	}
}

// Catches a goroutine, a timer or a wait in the simulator.
func TestUnderVirtualTimeNothingWaits(t *testing.T) {
	for _, fault := range All() {
		for _, lies := range [][]string{nil, {"cut"}, {"kill"}, {"pause"}, {"restore"}, {"restart"}, {"resume"},
			{"degrade"}, {"repair"}} {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(5)
				f.Virtual, f.Pretends = true, lies
				begun := time.Now()
				in, out := fault.Install(t.Context(), f, leaders{"n2"}, seeded(1))
				require.Contains(t, []Result{ResultInstalled, ResultIndeterminate}, out.Result)
				require.NotNil(t, in)
				in.Heal(t.Context())
				require.Zero(t, time.Since(begun), fault.Name)
				require.Equal(t, []string{"the test's"}, f.Callers())
			})
		}
	}
}
