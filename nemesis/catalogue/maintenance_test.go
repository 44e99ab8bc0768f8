package catalogue_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/nemesis/script"
)

// callTime is how long a call of a compactor takes.
const callTime = 100 * time.Millisecond

// A compactor is a cluster with the leader n1, and with one maintenance operation. It is its own view.
type compactor struct {
	*fakecluster.Cluster
	began   time.Time
	turns   int                    // how often the active fault acts
	refuses func(node string) bool // may be nil

	mu   sync.Mutex
	idle bool
}

func (c *compactor) MaintenanceEffect(string) string  { return "it compacts" }
func (c *compactor) Leaders(context.Context) []string { return []string{"n1"} }
func (c *compactor) Elapsed() time.Duration           { return time.Since(c.began) }

func (c *compactor) Ask(context.Context, string) (nemesis.Standing, error) {
	return nemesis.Standing{Leader: "n1"}, nil
}

// Watch implements nemesis.Watcher. Every node serves.
func (c *compactor) Watch() nemesis.Watch {
	w := nemesis.Watch{Now: c.Elapsed()}
	for _, id := range nemesis.IDs(c) {
		w.Nodes = append(w.Nodes, nemesis.WatchedNode{ID: id, Served: w.Now})
	}
	return w
}

func (c *compactor) setIdle(idle bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = idle
}

// StopClients implements nemesis.WorkloadController.
func (c *compactor) StopClients(context.Context) (resume func()) {
	c.setIdle(true)
	return func() { c.setIdle(false) }
}

func (c *compactor) Maintain(ctx context.Context, _ history.F, node string) (history.Type, error) {
	if state, _ := c.Process(ctx, node); state.State == "dead" || c.refuses != nil && c.refuses(node) {
		return history.Fail, errors.New("refused")
	}
	if !nemesis.Pause(ctx, callTime) {
		return history.Info, ctx.Err()
	}
	return history.OK, nil
}

// inject injects and heals a scenario of an operation that needs a role, and checks the evidence.
func (c *compactor) inject(t *testing.T, s nemesis.Scenario, on string, seed uint64) (install, heal nemesis.Event) {
	c.Cluster, c.began = fakecluster.New(3), time.Now()
	faults := catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact", F: "compact", On: on})
	fault := faults[slices.IndexFunc(faults, func(f nemesis.Fault) bool { return f.Scenario == s })]
	install = nemesis.Event{ID: 1, Fault: fault.Name, Phase: nemesis.Install}
	active, installed := fault.Do(t.Context(), &nemesis.Scene{Cluster: c, View: c, Leader: "n1",
		Rand: rand.New(rand.NewPCG(seed, 1))})
	install.Outcome, install.End = installed, c.Elapsed()
	require.Equal(t, nemesis.ResultInstalled, install.Result, install.Reason)
	require.False(t, c.idle, "the clients are still stopped")
	for range c.turns {
		time.Sleep(active.(nemesis.Periodic).Rest())
		active.(nemesis.Periodic).Act(t.Context())
	}
	time.Sleep(time.Second)
	heal = nemesis.Event{ID: 1, Fault: fault.Name, Phase: nemesis.Heal, Start: c.Elapsed()}
	heal.Outcome = active.Heal(t.Context())
	heal.End = c.Elapsed()
	require.Equal(t, nemesis.ResultHealed, heal.Result, heal.Reason)
	require.True(t, c.Whole())
	require.Empty(t, slices.Concat(install.Notes, heal.Notes))
	require.Empty(t, proof.Examine([]nemesis.Event{install, heal}, proof.Run{Members: nemesis.IDs(c)}))
	require.Less(t, heal.End, 10*time.Second, "in virtual time")
	return install, heal
}

func lastPart(heal nemesis.Event) nemesis.ScriptAction {
	parts := heal.PartActions()
	return parts[len(parts)-1]
}

func TestNodesAreHitDuringOrJustAfterTheirCalls(t *testing.T) {
	for _, s := range []nemesis.Scenario{nemesis.WithKill, nemesis.WithIdleKill, nemesis.WithKillAll, nemesis.WithPause} {
		inside := map[bool]int{}
		for seed := range uint64(20) {
			synctest.Test(t, func(t *testing.T) {
				on := []string{"", nemesis.RoleLeader, nemesis.RoleFollower}[seed%3]
				install, heal := new(compactor).inject(t, s, on, seed)
				require.Empty(t, heal.Untested)
				calls, hit := slices.Concat(install.Maintenance, heal.Maintenance), lastPart(heal).Install.Start
				last := calls[len(calls)-1]
				require.Contains(t, install.Targets, last.Node)
				require.Len(t, install.Targets, map[bool]int{true: 3, false: 1}[s == nemesis.WithKillAll])
				require.Len(t, install.Processes, len(install.Targets))
				require.True(t, on == "" || (last.Node == "n1") == (on == nemesis.RoleLeader))
				require.True(t, last.Idle || s != nemesis.WithIdleKill)
				require.Equal(t, hit < last.Start+callTime, last.Interrupted, "%s, seed %d", s, seed)
				require.True(t, hit > last.Start && hit <= last.Start+callTime+150*time.Millisecond)
				inside[last.Interrupted]++
			})
		}
		require.Len(t, inside, 2, s)
	}
}

func TestANodeIsNotHitIfEveryCallIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &compactor{refuses: func(string) bool { return true }}
		install, heal := c.inject(t, nemesis.WithIdleKill, "", 1)
		require.Contains(t, install.Untested, "could not run compact: refused")
		require.Len(t, install.Targets, 1, "without a target, the fault would excuse every node")
		require.Empty(t, heal.Parts)
	})
}

func TestCallsAccompanyTheReturnOfAFollower(t *testing.T) {
	for _, s := range []nemesis.Scenario{nemesis.DuringCatchUp, nemesis.DuringRejoin} {
		for _, on := range []string{"", nemesis.RoleLeader} {
			synctest.Test(t, func(t *testing.T) {
				install, heal := new(compactor).inject(t, s, on, 1)
				require.Empty(t, heal.Untested)
				lagging, returned := install.Targets[0], lastPart(heal).Heal.End
				require.NotEqual(t, "n1", lagging)
				first, last := heal.Maintenance[0], heal.Maintenance[len(heal.Maintenance)-1]
				require.Greater(t, last.End, returned+500*time.Millisecond)
				if on == nemesis.RoleLeader {
					require.Equal(t, "n1", last.Node)
					return
				}
				require.NotEqual(t, lagging, first.Node)
				require.LessOrEqual(t, first.End, returned)
				require.Equal(t, lagging, last.Node)
			})
		}
	}
}

func TestOnlyACallOnTheReturningFollowerTestsItsReturn(t *testing.T) {
	for _, s := range []nemesis.Scenario{nemesis.DuringCatchUp, nemesis.DuringRejoin} {
		for refusing, tested := range map[string]bool{"n1 n3": true, "n2": false} {
			synctest.Test(t, func(t *testing.T) {
				c := &compactor{refuses: func(node string) bool { return strings.Contains(refusing, node) }}
				install, heal := c.inject(t, s, "", 1)
				require.Equal(t, []string{"n2"}, install.Targets)
				require.Equal(t, tested, heal.Untested == "", "%s: %s", s, heal.Untested)
			})
		}
	}
}

func TestCallsAccompanyAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		install, heal := new(compactor).inject(t, nemesis.DuringElection, "", 1)
		require.Contains(t, install.Links, cluster.Link{From: "n1", To: "n2"})
		require.Empty(t, heal.Untested)
		require.Greater(t, len(heal.Maintenance), 4)
		require.LessOrEqual(t, heal.Maintenance[len(heal.Maintenance)-1].Start, heal.Start)
	})
}

func TestCallsUnderLoadAlternateBetweenTwoAndOne(t *testing.T) {
	for on, nodes := range map[string]int{"": 2, nemesis.RoleLeader: 1} {
		synctest.Test(t, func(t *testing.T) {
			c := &compactor{turns: 4}
			install, heal := c.inject(t, nemesis.UnderLoad, on, 1)
			require.Empty(t, heal.Untested)
			require.Len(t, install.Targets, nodes)
			require.Len(t, heal.Maintenance, 2+1+2+1)
			require.Equal(t, heal.Maintenance[0].Start, heal.Maintenance[1].Start)
			require.Greater(t, heal.Maintenance[2].Start, heal.Maintenance[1].End)
			for _, call := range heal.Maintenance {
				require.Contains(t, install.Targets, call.Node)
			}
		})
	}
}

// idleCompactor is a view whose clients change nothing.
type idleCompactor struct{ *compactor }

func (idleCompactor) Service(time.Time) (nemesis.Service, bool) {
	return nemesis.Service{Tried: true}, true
}

func TestCallsUnderLoadWaitForAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &compactor{Cluster: fakecluster.New(3), began: time.Now()}
		fault := catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact", F: "compact"})[0]
		active, _ := fault.Do(t.Context(), &nemesis.Scene{Cluster: c, View: idleCompactor{c}, Leader: "n1",
			Rand: faulttest.Rand(1)})
		faulttest.Play(t, active, 4)
		require.Empty(t, active.Heal(t.Context()).Maintenance)
	})
}

func TestEveryMaintenanceFaultShowsAValidScript(t *testing.T) {
	for _, f := range catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact", F: "compact"}) {
		text := strings.Join(f.Steps, "\n")
		_, err := script.Parse(text)
		require.NoError(t, err, f.Name)
		require.Contains(t, text, "compact", f.Name)
	}
}
