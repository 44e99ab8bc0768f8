package catalogue_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

func TestEveryFaultIsInstalledProvenAndHealed(t *testing.T) {
	for _, fault := range catalogue.All() {
		for seed := range uint64(20) {
			t.Run(fmt.Sprintf("%s/%d", fault.Name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := fakecluster.New(5)
					require.NoError(t, fault.Check(f))
					in, out := fault.Install(t.Context(), f, faulttest.Leaders{"n2"}, faulttest.Rand(seed))
					require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
					f.Mu.Lock()
					require.False(t, f.Whole())
					f.Mu.Unlock()
					require.NotEmpty(t, out.Targets)

					cancelled, cancel := context.WithCancel(t.Context())
					cancel()
					healed := in.Heal(cancelled)
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					require.True(t, f.Whole())
					require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
				})
			})
		}
	}
}

// Catches healing that waits for a permanently lost node, and healing that succeeds although other nodes are dead.
func TestLostNodesAreNotAwaited(t *testing.T) {
	for _, fails := range [][]string{nil, {"restart"}} {
		synctest.Test(t, func(t *testing.T) {
			f := fakecluster.New(3)
			in, out := faulttest.Find("kill-all").Install(t.Context(), f, faulttest.Leaders{"n2"}, faulttest.Rand(1))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			f.Gone, f.Fails = "n1", fails
			healed := in.Heal(t.Context())
			require.Equal(t, fails == nil, healed.Result == nemesis.ResultHealed, healed.Reason)
			require.Equal(t, "dead", f.Processes["n1"].State)
		})
	}
}

// Catches a fault or its healing that counts as proven only because the cluster reported success. New faults are
// covered automatically.
func TestNoFaultTrustsTheCluster(t *testing.T) {
	for _, fault := range catalogue.All() {
		for _, lie := range []string{"cut", "degrade", "kill", "pause", "restore", "repair", "restart", "resume"} {
			for _, fails := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/%v", fault.Name, lie, fails), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := fakecluster.New(5)
						lies := []string{lie}
						if f.Pretends = lies; fails {
							f.Pretends, f.Fails = nil, lies
						}
						in, out := fault.Install(t.Context(), f, faulttest.Leaders{"n2"}, faulttest.Rand(1))
						if slices.Contains(f.Asked, lie) {
							require.Equal(t, nemesis.ResultIndeterminate, out.Result)
							return
						}
						require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
						out = in.Heal(t.Context())
						if slices.Contains(f.Asked, lie) {
							require.Equal(t, nemesis.ResultNotHealed, out.Result)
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
		install    nemesis.Result
		heal       nemesis.Result
	}{
		{"cut", "isolate-leader", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "split", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "one-way", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "crash-bridge", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "majorities-ring", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "flapping", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "swizzle", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"cut", "leader-churn", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"restore", "flapping", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"restore", "swizzle", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"restore", "grudges", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"degrade", "loss", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "duplicate", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "corrupt", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "rate", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "slow", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "delay", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "reorder", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"degrade", "half-open", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"repair", "loss", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "duplicate", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "corrupt", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "rate", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "slow", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "delay", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "reorder", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"repair", "half-open", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"restore", "split", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"restore", "crash-bridge", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"kill", "kill-leader", nemesis.ResultIndeterminate, nemesis.ResultNotHealed},
		{"kill", "kill-all", nemesis.ResultIndeterminate, nemesis.ResultNotHealed},
		{"restart", "kill-leader", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"restart", "crash-bridge", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"pause", "pause-leader", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"resume", "pause-leader", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"kill", "kill=minority", nemesis.ResultIndeterminate, nemesis.ResultNotHealed},
		{"kill", "kill=break-quorum", nemesis.ResultIndeterminate, nemesis.ResultNotHealed},
		{"restart", "kill=majority", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"pause", "pause=spare-quorum", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"resume", "pause=followers", nemesis.ResultInstalled, nemesis.ResultNotHealed},
		{"cut", "isolate=one", nemesis.ResultIndeterminate, nemesis.ResultHealed},
		{"restore", "isolate=all", nemesis.ResultInstalled, nemesis.ResultNotHealed},
	} {
		t.Run(c.lie+" "+c.fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, how := range []string{"lies", "fails"} {
					f := faulttest.NewReporter(5)
					if how == "lies" {
						f.Pretends = []string{c.lie}
					} else {
						f.Fails = []string{c.lie}
					}
					faults, err := catalogue.Parse(c.fault)
					require.NoError(t, err)
					in, out := faults[0].Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(1))
					require.Equal(t, c.install, out.Result, how)
					out = in.Heal(t.Context())
					if how == "fails" && c.lie == "kill" {
						continue // nothing was killed, and the cluster reported that
					}
					require.Equal(t, c.heal, out.Result, how)
					if c.heal != nemesis.ResultHealed {
						require.NotEmpty(t, out.Reason)
					}
				}
			})
		})
	}
}

func TestSkippedWithoutALeader(t *testing.T) {
	for _, fault := range catalogue.All() {
		f := fakecluster.New(5)
		_, out := fault.Install(t.Context(), f, faulttest.Leaders{}, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultSkipped, out.Result, fault.Name)
		require.NotEmpty(t, out.Reason)
		require.True(t, f.Whole())
	}
}

func TestTheLeaderWithTheHighestTermIsTargeted(t *testing.T) {
	_, out := primitive.KillLeader.Install(t.Context(), fakecluster.New(5), faulttest.Leaders{"n4", "n2"}, faulttest.Rand(1))
	require.Equal(t, []string{"n2"}, out.Targets)
}

func TestPartitionsLeaveAMajority(t *testing.T) {
	for _, nodes := range []int{3, 4, 5, 7} {
		for seed := range uint64(50) {
			f := fakecluster.New(nodes)
			_, out := primitive.Split.Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(seed))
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
			_, out := faulttest.Find("one-way").Install(t.Context(), fakecluster.New(nodes), faulttest.Leaders{"n1"}, faulttest.Rand(seed))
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
		_, out := primitive.Split.Install(t.Context(), fakecluster.New(5), faulttest.Leaders{"n1"}, faulttest.Rand(seed))
		sides[slices.Contains(out.Targets, "n1")] = true
	}
	require.Len(t, sides, 2)
}

func TestTooFewNodes(t *testing.T) {
	for _, fault := range catalogue.All() {
		err := fault.Check(fakecluster.New(1))
		if fault.Name == "kill-all" {
			require.NoError(t, err)
			continue
		}
		require.Regexp(t, `at least \d+ nodes`, err, fault.Name)
	}
}

func TestParse(t *testing.T) {
	names := func(faults []nemesis.Fault) (names []string) {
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
		"all":                      names(catalogue.Where(func(f nemesis.Fault) bool { return !f.OnRequest && !f.Failpoints })),
	} {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err, list)
		require.Equal(t, want, names(faults), list)
	}
	for list, hint := range map[string]string{
		"kill-leder": `did you mean "kill-leader"?`,
		"":           `there is no fault ""`,
		"meteor":     "`coup faults` lists the available faults",
	} {
		_, err := catalogue.Parse(list)
		require.ErrorContains(t, err, hint)
	}
}

func TestPlan(t *testing.T) {
	timing := nemesis.Timing{Start: 3 * time.Second, End: 3*time.Second + time.Duration(len(catalogue.All())+
		1)*nemesis.Timing{}.WithDefaults().Interval}
	for seed := range uint64(100) {
		plan := nemesis.Plan(faulttest.Rand(seed), catalogue.All(), timing)
		require.GreaterOrEqual(t, len(plan), len(catalogue.All()), "every kind at least once")
		seen := map[string]int{}
		last := timing.Start
		for i, p := range plan {
			require.Equal(t, i+1, p.ID)
			require.GreaterOrEqual(t, p.At, last, "no two overlap")
			require.Greater(t, p.HealAt, p.At+2*time.Second)
			last = p.HealAt
			seen[p.Fault]++
			if i == len(catalogue.All())-1 {
				require.Len(t, seen, len(catalogue.All()), "a deck holds every kind once")
			}
		}
		require.Less(t, last, timing.End)
		require.Equal(t, plan, nemesis.Plan(faulttest.Rand(seed), catalogue.All(), timing), "the same seed, the same plan")
	}
	require.Empty(t, nemesis.Plan(faulttest.Rand(1), nil, timing))
}

func TestRetryLeavesHalfOfTheWindow(t *testing.T) {
	p := nemesis.Planned{At: 10 * time.Second, HealAt: 14 * time.Second}
	_, ok := p.Retry(11 * time.Second)
	require.True(t, ok)
	_, ok = p.Retry(12 * time.Second)
	require.False(t, ok)
}

// Catches a bridge that crashes only once, crashes that are not counted, pauses between crashes that are out of bounds,
// and failed crashes that are not reported.
func TestTheBridgeCrashesUntilItIsHealed(t *testing.T) {
	f := fakecluster.New(5)
	f.Virtual = true
	in, out := faulttest.Find("crash-bridge").Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(3))
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	require.NotContains(t, out.Targets, "n1")
	bridge := in.(nemesis.Periodic)
	var passed time.Duration
	for passed < 10*time.Second {
		rest := bridge.Rest()
		require.Greater(t, rest, 40*time.Millisecond)
		require.Less(t, rest, 1600*time.Millisecond)
		passed += rest
		bridge.Act(t.Context())
	}
	healed := in.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
	require.Greater(t, healed.Crashes, 3)
	require.Equal(t, len(f.Present)+healed.Crashes, f.PIDs, "each crash is counted, and followed by a start")

	for _, call := range []string{"kill", "restart"} {
		f = fakecluster.New(5)
		f.Virtual = true
		in, out = faulttest.Find("crash-bridge").Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(3))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		f.Fails = []string{call}
		faulttest.Play(t, in, 4)
		require.Negative(t, in.(nemesis.Periodic).Rest())
		f.Fails = nil
		require.Contains(t, in.Heal(t.Context()).StepError(), call+" failed")
	}
}

// Catches a goroutine, a timer or a wait in the simulator.
func TestUnderVirtualTimeNothingWaits(t *testing.T) {
	for _, fault := range catalogue.All() {
		for _, lies := range [][]string{nil, {"cut"}, {"kill"}, {"pause"}, {"restore"}, {"restart"}, {"resume"},
			{"degrade"}, {"repair"}} {
			synctest.Test(t, func(t *testing.T) {
				f := fakecluster.New(5)
				f.Virtual, f.Pretends = true, lies
				begun := time.Now()
				in, out := fault.Install(t.Context(), f, faulttest.Leaders{"n2"}, faulttest.Rand(1))
				require.Contains(t, []nemesis.Result{nemesis.ResultInstalled, nemesis.ResultIndeterminate}, out.Result)
				require.NotNil(t, in)
				in.Heal(t.Context())
				require.Zero(t, time.Since(begun), fault.Name)
				require.Equal(t, []string{"the test's"}, f.Callers())
			})
		}
	}
}
