package reconfig_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/internal/judge/proof"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/liveness"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// The bugs of a roleStore. Healing cures each of them.
const (
	learnerIgnoresVotes    = "a learner that was promoted behind its back does not vote"
	failedTransferHangs    = "a leader refuses writes after a failed transfer"
	learnersLag            = "a demoted voter stops applying entries"
	needsEveryVoter        = "changes need every voter"
	returnedNodeLags       = "a node that was partitioned stops applying entries"
	divergentLogStays      = "a node whose log diverges past a snapshot accepts no more entries"
	oldAddressKept         = "the leader keeps the old address of a member"
	slowLeaderHangs        = "a node that takes over with unapplied changes refuses writes"
	repeatBlocksChanges    = "a leader that has promoted a voter accepts no more changes"
	oldTermCannotVote      = "a node that has missed three elections does not vote"
	transferOutlivesLeader = "a leader that was deposed during a transfer to a dead node refuses writes"
	needsAllToRespond      = "the leader refuses writes once a voter has been silent for two seconds"
	learnersGetNothing     = "learners are sent no entries"
	selfRemovalHangs       = "after a leader has removed itself, writes fail until a node is partitioned"
	campaignerLags         = "a demoted node that has campaigned for long never catches up"
)

// A roleStore is a memberStore with demotions, transfers and an applied index. It also referees the liveness tests.
type roleStore struct {
	*memberStore
	defect string
	missed []liveness.Goal
	// affected holds the nodes in which the defect has been triggered. It is guarded by mu.
	affected    map[string]bool
	moved       string         // the node whose new address has not been announced
	slow        string         // the node whose disk is slow
	syncTakes   time.Duration  // there
	divergent   string         // the node that was flooded while it was cut off
	elections   map[string]int // how many transfers in a row each node has missed
	cutAt       time.Time      // when the latest partition began
	uncommitted int            // how often a leader without a quorum got large writes

	hangsSince atomic.Pointer[time.Time] // nil until selfRemovalHangs is triggered
}

func newRoleStore(t *testing.T, nodes int, style, defect string, seed uint64) *roleStore {
	s := &roleStore{memberStore: newMemberStore(t, nodes, style, "", seed), defect: defect,
		affected: map[string]bool{}, elections: map[string]int{}}
	api := s.server.Membership
	api.Transfer = s.transfer
	api.Move = s.change(func(id string) {
		if id == s.moved {
			s.moved = ""
			s.affected[id] = defect == oldAddressKept
		}
	})
	remove := api.Remove
	api.Remove = func(ctx context.Context, at, member cluster.Node) error {
		if defect == selfRemovalHangs && at.ID == member.ID {
			s.hangsSince.CompareAndSwap(nil, new(time.Now()))
		}
		return remove(ctx, at, member)
	}
	list := api.List
	api.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
		s.mu.Lock()
		assert.True(t, s.moved == "" || ctx.Err() != nil, "a listing would have an address that no node has")
		s.mu.Unlock()
		return list(ctx, at)
	}
	if api.Promote != nil {
		api.Promote = s.change(func(id string) {
			if s.members[id] {
				s.affected[s.leader] = s.affected[s.leader] || defect == repeatBlocksChanges
				return
			}
			s.members[id] = true
			s.affected[id] = defect == learnerIgnoresVotes && !s.reaches(id)
		})
		api.Demote = s.change(func(id string) {
			if s.members[id] {
				s.members[id] = false
				s.affected[id] = defect == learnersLag
				time.AfterFunc(10*time.Second, func() { s.campaign(id) })
			}
		})
	}
	s.intercept = func(string) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if defect == repeatBlocksChanges && s.affected[s.leader] {
			return errors.New("the request timed out")
		}
		for id, votes := range s.members {
			if defect == needsEveryVoter && votes && !s.reaches(id) {
				return systems.Failed(errors.New("a change is pending"))
			}
		}
		return nil
	}
	return s
}

// reaches reports whether a node runs and is connected with the leader. The caller holds s.mu.
func (s *roleStore) reaches(id string) bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.Processes[id].State == "running" && !s.Cuts[cluster.Link{From: s.leader, To: id}]
}

// campaign triggers campaignerLags in a demoted node that is still cut off.
func (s *roleStore) campaign(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	votes, member := s.members[id]
	if s.defect == campaignerLags && member && !votes && !s.reaches(id) && s.hasQuorum(s.leader) {
		s.affected[id] = true
	}
}

func (s *roleStore) transfer(ctx context.Context, at, to cluster.Node) error {
	time.Sleep(time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if state, _ := s.Process(ctx, to.ID); state.State == "dead" && !s.hasQuorum(at.ID) {
		s.affected[at.ID] = s.affected[at.ID] || s.defect == transferOutlivesLeader
	}
	if !s.hasQuorum(to.ID) {
		s.affected[s.leader] = s.affected[s.leader] || s.defect == failedTransferHangs
		return errors.New("the transfer timed out")
	}
	s.leader = to.ID
	for id := range s.members {
		if s.elections[id]++; s.reaches(id) {
			s.elections[id] = 0
		}
		s.affected[id] = s.affected[id] || s.defect == oldTermCannotVote && s.elections[id] > 2
	}
	s.affected[to.ID] = s.affected[to.ID] || s.defect == slowLeaderHangs && s.slow == to.ID
	return nil
}

func (s *roleStore) CanMove() bool { return true }

// Move implements cluster.Mover.
func (s *roleStore) Move(_ context.Context, id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	assert.False(s.t, s.reaches(id), "only a dead node can move")
	s.moved = id
	return nil
}

func (s *roleStore) ExpectExit(_, _ string) {}

func (s *roleStore) ExitLine(string) string { return "" }

func (s *roleStore) Breakable() error { return nil }

func (s *roleStore) Failpoints(_ context.Context, id string) (f cluster.Failpoints, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == s.slow {
		f.Disk.Faults.SyncTakes = s.syncTakes
		f.Disk.Counts.SyncsDelayed = 1
	}
	return f, nil
}

func (s *roleStore) BreakClock(context.Context, string, cluster.ClockFaults) (cluster.Failpoints, error) {
	return cluster.Failpoints{}, errors.ErrUnsupported
}

func (s *roleStore) BreakMessages(context.Context, string, cluster.MessageFaults) (cluster.Failpoints, error) {
	return cluster.Failpoints{}, errors.ErrUnsupported
}

var _ cluster.MachineBreaker = (*roleStore)(nil)

// ByMachine implements cluster.MachineBreaker.
func (s *roleStore) ByMachine(part cluster.Part) error {
	if part != cluster.Disk {
		return errors.ErrUnsupported
	}
	return nil
}

// BreakDisk implements cluster.Breaker.
func (s *roleStore) BreakDisk(ctx context.Context, id string, f cluster.DiskFaults) (cluster.Failpoints, error) {
	s.mu.Lock()
	s.slow, s.syncTakes = "", f.SyncTakes
	if f.SyncTakes > 0 {
		s.slow = id
	}
	s.mu.Unlock()
	return s.Failpoints(ctx, id)
}

// Service implements nemesis.ClientWatcher.
func (s *roleStore) Service(time.Time) (nemesis.Service, bool) {
	elected := s.Leaders(context.Background()) != nil
	s.mu.Lock()
	defer s.mu.Unlock()
	balance := 0
	abstains := slices.Contains([]string{learnerIgnoresVotes, divergentLogStays, oldTermCannotVote}, s.defect)
	for id, votes := range s.members {
		if votes && s.reaches(id) && !(s.affected[id] && abstains) {
			balance++
		} else if votes {
			balance--
		}
	}
	hangs := s.affected[s.leader] &&
		slices.Contains([]string{failedTransferHangs, slowLeaderHangs, transferOutlivesLeader}, s.defect)
	hangs = hangs || s.defect == needsAllToRespond && balance < len(s.members) && time.Since(s.cutAt) > 2*time.Second
	if since := s.hangsSince.Load(); since != nil && !s.cutAt.After(*since) {
		hangs = true
	}
	return nemesis.Service{Tried: true, Changed: elected && balance > 0 && !hangs}, true
}

// Ask implements nemesis.Observer.
func (s *roleStore) Ask(_ context.Context, id string) (nemesis.Standing, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	standing := nemesis.Standing{Leader: s.leader, Term: 1, Applied: 1}
	_, member := s.members[id]
	stopped := s.affected[id] &&
		slices.Contains([]string{returnedNodeLags, oldAddressKept}, s.defect)
	if !s.members[id] {
		stopped = stopped || s.defect == learnersGetNothing ||
			s.affected[id] && (s.defect == learnersLag || s.defect == campaignerLags)
	}
	if member && s.reaches(id) && !stopped {
		standing.Applied += uint64(1 + time.Since(s.began).Milliseconds())
	}
	return standing, nil
}

// Cut implements cluster.Partitioner.
func (s *roleStore) Cut(ctx context.Context, links []cluster.Link) error {
	err := s.memberStore.Cut(ctx, links)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cutAt = time.Now()
	for id := range s.members {
		if s.defect == returnedNodeLags && s.hasQuorum(s.leader) && !s.reaches(id) {
			s.affected[id] = true
			i := slices.IndexFunc(s.Present, func(n cluster.Node) bool { return n.ID == id })
			s.Present = slices.Concat(s.Present[:i], s.Present[i+1:], s.Present[i:i+1]) // the last to be elected
		}
	}
	return err
}

// Watch implements nemesis.Watcher.
func (s *roleStore) Watch() nemesis.Watch {
	s.Leaders(s.t.Context()) // holds an election if one is due
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Since(s.began)
	w := nemesis.Watch{Now: now, Writes: int(now.Milliseconds())}
	for _, n := range s.Present {
		watched := nemesis.WatchedNode{ID: n.ID, Asked: now, Responded: true, Role: nemesis.RoleFollower, Served: now}
		if n.ID == s.leader {
			watched.Role = nemesis.RoleLeader
		}
		w.Nodes = append(w.Nodes, watched)
	}
	return w
}

// StopClients implements nemesis.WorkloadController.
func (s *roleStore) StopClients(context.Context) (resume func()) { return func() {} }

func (s *roleStore) Maintain(context.Context, history.F, string) (history.Type, error) {
	return history.Fail, errors.ErrUnsupported
}

func (s *roleStore) ProbeWrite(string) {}

func (s *roleStore) CanFlood() bool { return true }

// Flood implements liveness.Writer. Only a leader that is already cut off gets a divergent log.
func (s *roleStore) Flood(_ context.Context, node string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasQuorum(node) {
		s.divergent = node
	}
	return 800
}

// FloodBytes implements liveness.Writer.
func (s *roleStore) FloodBytes(_ context.Context, node string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasQuorum(node) {
		s.uncommitted++
	}
	return 1
}

// Fill implements liveness.Writer.
func (s *roleStore) Fill(_ context.Context, leader string, count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.defect == divergentLogStays && leader == s.leader && count >= 300 && count < 800 {
		s.affected[s.divergent] = true
	}
}

func (s *roleStore) LivenessDeadline(goal liveness.Goal, grace time.Duration) liveness.Deadline {
	return fakeDeadline{s, goal, time.Now().Add(20*time.Second + grace)}
}

type fakeDeadline struct {
	store *roleStore
	goal  liveness.Goal
	end   time.Time
}

func (d fakeDeadline) Over() bool            { return time.Now().After(d.end) }
func (d fakeDeadline) Miss(string, []string) { d.store.missed = append(d.store.missed, d.goal) }

// inject installs a fault, lets it act some times, and heals it.
func (s *roleStore) inject(name string, seed uint64, acts int) (installed, healed nemesis.Outcome) {
	fault, _ := catalogue.Find(name)
	active, installed := fault.Install(s.t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
	require.Equal(s.t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	for range acts {
		if active.(nemesis.Periodic).Rest() >= 0 {
			active.(nemesis.Periodic).Act(s.t.Context())
		}
	}
	healed = active.Heal(s.t.Context())
	time.Sleep(time.Hour)
	return installed, healed
}

func TestLivenessTestsPassACorrectSystem(t *testing.T) {
	faults := map[string]int{catalogue.IsolateMinority: 0, reconfig.ConcurrentReconfig: 1, catalogue.FloodLeader: 0}
	for name, acts := range faults {
		for _, style := range []string{"joint", "stale", "added first", "stops"} {
			for seed := range uint64(3) {
				t.Run(fmt.Sprint(name, "/", style, "/", seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := newRoleStore(t, 3+int(seed), style, "", seed)
						s.listingLag = 0
						before := nemesis.IDs(s)
						installed, healed := s.inject(name, seed, acts)
						require.Empty(t, s.missed)
						require.Empty(t, s.slow)
						require.Empty(t, installed.Untested)
						require.Empty(t, slices.Concat(installed.Notes, healed.Notes))
						require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
						require.True(t, s.Whole())
						require.ElementsMatch(t, before, slices.Collect(maps.Keys(s.members)))
						require.Empty(t, proof.Examine([]nemesis.Event{
							{ID: 1, Fault: name, Phase: nemesis.Install, End: s.Watch().Now, Outcome: installed},
							{ID: 1, Fault: name, Phase: nemesis.Heal, Start: s.Watch().Now, End: s.Watch().Now, Outcome: healed},
						}, proof.Run{Members: before}))
						if h := installed.Membership.Append(healed.Membership); h != nil {
							require.NoError(t, h.Check())
						}
					})
				})
			}
		}
	}
}

func TestIsolateMinorityRequiresTheMajorityToCatchUp(t *testing.T) {
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 5, "joint", returnedNodeLags, seed)
			installed, _ := s.inject(catalogue.IsolateMinority, seed, 0)
			require.Len(t, installed.Targets, 2)
			require.Equal(t, "n1", installed.Targets[0])
			require.Equal(t, []liveness.Goal{liveness.CatchUp}, s.missed, "seed %d", seed)
		})
	}
}

func TestFloodLeaderMakesTheMajorityNeedTheFormerLeader(t *testing.T) {
	for defect, missed := range map[string][]liveness.Goal{"": nil, divergentLogStays: {liveness.Write}} {
		for _, nodes := range []int{3, 4, 5} {
			synctest.Test(t, func(t *testing.T) {
				s := newRoleStore(t, nodes, "joint", defect, 1)
				installed, healed := s.inject(catalogue.FloodLeader, 1, 0)
				require.Equal(t, "n1", s.divergent)
				require.NotContains(t, installed.Targets, "n1")
				first := healed.Parts[0]
				require.Equal(t, []string{"n1"}, first.Install.Targets)
				require.NotEmpty(t, first.Install.Probes)
				require.GreaterOrEqual(t, first.Heal.Start-first.Install.End, 4*time.Second)
				require.Empty(t, installed.Notes)
				require.Equal(t, missed, s.missed, "%d nodes", nodes)
				require.Equal(t, nemesis.ResultHealed, healed.Result)
			})
		}
	}
}

func TestNoRaceCuresAClusterThatHasStoppedWriting(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 5, "joint", selfRemovalHangs, seed)
			installed, _ := s.inject(reconfig.ConcurrentReconfig, seed, 2)
			require.Equal(t, []liveness.Goal{liveness.Write}, s.missed)
			require.Empty(t, installed.Membership.Failures)
		})
	}
}

func TestASuccessorInheritsLargeWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 5, "joint", "", 1)
		s.inject(reconfig.ConcurrentReconfig, 1, 0)
		require.Equal(t, 1, s.uncommitted)
	})
}

// Catches a search that spends most of its time waiting for nodes whose listings do not matter.
func TestAListingDoesNotWaitForRemovedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "stale", "", 1)
		s.listingLag = 0
		list := s.server.Membership.List
		var timeouts atomic.Int64
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
			voters, learners, err := list(ctx, at)
			if err != nil || slices.Contains(voters, at.ID) {
				return voters, learners, err
			}
			<-ctx.Done()
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				timeouts.Add(1)
			}
			return nil, nil, ctx.Err()
		}
		_, healed := s.inject(reconfig.ConcurrentReconfig, 1, 3)
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Zero(t, timeouts.Load())
	})
}

// Catches a test that ends at the first write, before any failure detector has fired.
func TestIsolateMinorityOutlastsAFailureDetector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", needsAllToRespond, 1)
		s.inject(catalogue.IsolateMinority, 1, 0)
		require.Equal(t, []liveness.Goal{liveness.Write}, s.missed)
	})
}
