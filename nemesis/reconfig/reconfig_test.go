package reconfig_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
	"coup/internal/judge"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/discard"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// A memberStore is a cluster whose members are one map. A change commits only while the leader can reach a majority.
type memberStore struct {
	*fakecluster.Cluster
	t      *testing.T
	server *systems.Server
	bug    string
	began  time.Time

	listingLag           time.Duration // how long a listing that is not linearizable misses a change
	refusesWithoutQuorum bool
	catchUp              time.Duration // how long the followers lag after a partition
	tick                 time.Duration // passes before each request, which would otherwise overlap the previous one

	// intercept, unless nil, sees each change first, and may answer it with an error.
	intercept func(at string) error

	restarted  sync.Map // by node
	healedAt   atomic.Pointer[time.Time]
	leaderless atomic.Bool // no node leads
	diverged   atomic.Bool // each follower slowly lists only itself, and every change is refused

	mu      sync.Mutex // guards the fields below, and Present
	rng     *rand.Rand
	members map[string]bool // true for a voter
	initial map[string]bool
	lagging []map[string]bool
	changed time.Time
	leader  string
	made    int
	failing time.Time // since when the leader has been unable to commit

	failovers int // how many leaders were replaced while they were voters
}

// The ways in which nodes join and leave.
var memberStyles = map[string]func(*systems.Membership){
	"linearizable": func(*systems.Membership) {},
	"joint":        func(*systems.Membership) {},
	"stale":        func(m *systems.Membership) { m.LinearizableList, m.AddLearner, m.Promote = false, nil, nil },
	"added first":  func(m *systems.Membership) { m.AddBeforeStart, m.RemovedLog = true, "removed" },
	"stops":        func(m *systems.Membership) { m.RemovedLog = "removed" },
	"joins": func(m *systems.Membership) {
		m.Add, m.AddLearner, m.Promote, m.RemovedLog, m.LinearizableList = nil, nil, nil, "removed", false
	},
}

func newMemberStore(t *testing.T, nodes int, style, bug string, seed uint64) *memberStore {
	s := &memberStore{Cluster: fakecluster.New(nodes), t: t, bug: bug, rng: rand.New(rand.NewPCG(seed, 7)),
		members: map[string]bool{}, leader: "n1", made: nodes, listingLag: 2 * time.Second, began: time.Now()}
	for i, n := range s.Present {
		s.members[n.ID], s.Present[i] = true, nodeNamed(n.ID)
	}
	s.initial = maps.Clone(s.members)
	api := &systems.Membership{LinearizableList: true, List: s.list,
		Add:     s.change(func(id string) { s.members[id] = true }),
		Remove:  s.change(func(id string) { delete(s.members, id) }),
		Promote: s.change(func(id string) { s.members[id] = true }),
		AddLearner: s.change(func(id string) {
			if _, member := s.members[id]; !member {
				s.members[id] = false
			}
		}),
	}
	if style == "joint" {
		api.Replace = s.replace
	}
	memberStyles[style](api)
	s.server = &systems.Server{SystemName: "store", Leads: true, Membership: api}
	return s
}

func nodeNamed(id string) cluster.Node {
	return cluster.Node{ID: id, Address: id + ".test", ClientURL: "fake://" + id}
}

func (s *memberStore) Software() cluster.Software { return s.server }

// Elapsed implements nemesis.RunClock.
func (s *memberStore) Elapsed() time.Duration { return time.Since(s.began) }

func (s *memberStore) Nodes() []cluster.Node {
	time.Sleep(s.tick)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.Present)
}

func (s *memberStore) Add(ctx context.Context, id string) (cluster.Node, error) {
	if id == "" {
		s.made++
		id = fmt.Sprint("n", s.made)
	}
	if err := cluster.Admit(ctx, s.server, s.Nodes(), nodeNamed(id)); err != nil {
		return cluster.Node{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server.AddedFirst() {
		assert.Contains(s.t, s.members, id, "a node must be added before it starts")
		assert.Len(s.t, s.members, len(s.Present)+1, "a new node is told about all members")
	}
	if s.server.Membership.Add == nil {
		time.AfterFunc(50*time.Millisecond, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.members[id] = true
		})
	}
	s.Present = append(s.Present, nodeNamed(id))
	return nodeNamed(id), s.Do("add", func() {
		s.Processes[id] = cluster.ProcessState{State: "dead"}
		s.Set(id, "running")()
	})
}

func (s *memberStore) Restart(ctx context.Context, id string) error {
	s.restarted.Store(id, true)
	return s.Cluster.Restart(ctx, id)
}

func (s *memberStore) Restore(ctx context.Context, links []cluster.Link) error {
	s.healedAt.Store(new(time.Now()))
	return s.Cluster.Restore(ctx, links)
}

func (s *memberStore) Remove(_ context.Context, id string, _ bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bug == "" {
		assert.NotContains(s.t, s.members, id, "a member's disk was wiped")
	}
	s.Present = slices.DeleteFunc(s.Present, func(n cluster.Node) bool { return n.ID == id })
	return s.Do("remove", func() { delete(s.Processes, id) })
}

// hasQuorum reports whether a node is a running voter that reaches a majority. The caller holds s.mu.
func (s *memberStore) hasQuorum(id string) bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	balance := 0
	for other, votes := range s.members {
		if votes && s.Processes[other].State == "running" && !s.Cuts[cluster.Link{From: id, To: other}] {
			balance++
		} else if votes {
			balance--
		}
	}
	return s.members[id] && s.Processes[id].State == "running" && balance > 0
}

// Leaders implements nemesis.View. An election takes half a second.
func (s *memberStore) Leaders(context.Context) []string {
	if s.leaderless.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasQuorum(s.leader) {
		if s.failing = cmp.Or(s.failing, time.Now()); time.Since(s.failing) < 500*time.Millisecond {
			return nil
		}
		i := slices.IndexFunc(s.Present, func(n cluster.Node) bool { return s.hasQuorum(n.ID) })
		if i < 0 {
			return nil
		}
		if s.members[s.leader] {
			s.failovers++
		}
		s.leader = s.Present[i].ID
	}
	s.failing = time.Time{}
	return []string{s.leader}
}

// Service implements nemesis.ClientWatcher. Clients are served if some node reaches a majority of the nodes whose votes
// really count.
func (s *memberStore) Service(time.Time) (nemesis.Service, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	listed := s.members
	defer func() { s.members = listed }()
	if s.bug == "pretends" || s.bug == "removed members vote" {
		s.members = maps.Clone(listed)
		maps.DeleteFunc(s.members, func(string, bool) bool { return s.bug == "pretends" })
		maps.Copy(s.members, s.initial)
	}
	service := nemesis.Service{Tried: true}
	for _, n := range s.Present {
		if s.hasQuorum(n.ID) {
			service.Changed = true
		}
	}
	return service, true
}

// Ask implements nemesis.Observer.
func (s *memberStore) Ask(context.Context, string) (nemesis.Standing, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	standing := nemesis.Standing{Leader: s.leader, Commit: 1, Applied: 1}
	if healed := s.healedAt.Load(); healed != nil && time.Since(*healed) < s.catchUp {
		standing.Applied = 0
	}
	return standing, nil
}

func (s *memberStore) list(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
	if s.Leaders(ctx) == nil {
		return nil, nil, errors.New("no leader")
	}
	if _, restarted := s.restarted.Load(at.ID); restarted && s.bug == "lists slowly after a restart" &&
		!nemesis.Pause(ctx, 10*time.Millisecond) {
		return nil, nil, ctx.Err()
	}
	if s.diverged.Load() && at.ID != s.Leaders(ctx)[0] {
		if !nemesis.Pause(ctx, time.Second) {
			return nil, nil, ctx.Err()
		}
		return []string{at.ID}, nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	members := s.members
	if !s.server.Membership.LinearizableList && s.server.Membership.Add != nil && len(s.lagging) > 0 &&
		time.Since(s.changed) < s.listingLag {
		members = s.lagging[len(s.lagging)-1] // every node is one change behind
	}
	if _, restarted := s.restarted.Load(at.ID); restarted && s.bug == "takes the members from its flags" {
		members = s.initial
	}
	for id, votes := range members {
		if votes {
			voters = append(voters, id)
		} else {
			learners = append(learners, id)
		}
	}
	if s.bug == "lists nonsense" && len(s.lagging) > 0 {
		voters = append(voters, "<nobody>")
	}
	return voters, learners, nil
}

func (s *memberStore) change(apply func(id string)) func(context.Context, cluster.Node, cluster.Node) error {
	return func(ctx context.Context, at, member cluster.Node) error {
		if s.intercept != nil {
			if err := s.intercept(at.ID); err != nil {
				return err
			}
		}
		if s.diverged.Load() {
			return systems.Failed(errors.New("unknown leader"))
		}
		switch s.bug {
		case "fails":
			return systems.Failed(errors.New("permission denied"))
		case "hangs":
			time.Sleep(time.Hour)
			return nil
		case "panics":
			panic("nil map")
		}
		time.Sleep(5 * time.Millisecond)
		s.mu.Lock()
		commits, survives := s.hasQuorum(s.leader), s.rng.IntN(2) == 0
		cutOff := !s.hasQuorum(at.ID)
		stuck := s.bug == "the first successor refuses changes" && s.failovers == 1
		s.mu.Unlock()
		if stuck {
			return systems.Failed(errors.New("a change is pending"))
		}
		if cutOff && s.refusesWithoutQuorum {
			return systems.Failed(errors.New("no quorum"))
		}
		if !commits {
			time.Sleep(time.Second)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if commits || survives {
			s.lagging, s.changed = append(s.lagging, maps.Clone(s.members)), time.Now()
			apply(member.ID)
		}
		switch {
		case s.bug == "refuses what it does" && len(s.lagging) == 1:
			return systems.Failed(errors.New("leadership lost"))
		case commits, s.bug == "acknowledges too early":
			return nil
		case s.bug == "refuses too early":
			return systems.Failed(errors.New("leadership lost"))
		}
		return errors.New("leadership lost")
	}
}

func (s *memberStore) replace(ctx context.Context, at cluster.Node, add, remove []cluster.Node) error {
	return s.change(func(string) {
		for _, n := range add {
			s.members[n.ID] = true
		}
		for _, n := range remove {
			delete(s.members, n.ID)
		}
	})(ctx, at, cluster.Node{})
}

// run installs the fault, plays some rounds, and heals it.
func (s *memberStore) run(seed uint64, rounds int) (installed, healed nemesis.Outcome, all *membership.History) {
	fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
	active, installed := fault.Install(s.t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
	require.NotNil(s.t, active, installed.Reason)
	for range rounds {
		if rest := active.(nemesis.Periodic).Rest(); rest >= 0 {
			time.Sleep(rest)
			active.(nemesis.Periodic).Act(s.t.Context())
		}
	}
	healed = active.Heal(s.t.Context())
	time.Sleep(2 * time.Hour) // let requests that hang return
	return installed, healed, installed.Membership.Append(healed.Membership)
}

func TestConcurrentReconfigPassesACorrectSystem(t *testing.T) {
	for style := range memberStyles {
		for seed := range uint64(6) {
			t.Run(fmt.Sprint(style, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newMemberStore(t, 3+int(seed%3), style, "", seed)
					before := nemesis.IDs(s)
					installed, healed, all := s.run(seed, 6)
					require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					require.NoError(t, all.Check())
					require.ElementsMatch(t, before, nemesis.IDs(s))
					require.ElementsMatch(t, before, slices.Collect(maps.Keys(s.members)))
					require.True(t, s.Whole())
					require.NotNil(t, installed.Quorum, installed.Untested)

					events := []nemesis.Event{
						{ID: 1, Fault: reconfig.ConcurrentReconfig, Phase: nemesis.Install, Outcome: installed},
						{ID: 1, Fault: reconfig.ConcurrentReconfig, Phase: nemesis.Heal, End: s.Elapsed(), Outcome: healed},
					}
					require.Empty(t, proof.Examine(events, proof.Run{Members: before}))
					for i := range healed.Parts {
						proven := healed.Parts[i].Install
						require.Equal(t, nemesis.ResultInstalled, proven.Result)
						require.Equal(t, nemesis.ResultHealed, healed.Parts[i].Heal.Result)
						healed.Parts[i].Install.Probes, healed.Parts[i].Install.Processes = nil, nil
						require.NotEmpty(t, proof.Examine(events, proof.Run{Members: before}), "action %d has no proof", i)
						healed.Parts[i].Install = proven
					}
					require.GreaterOrEqual(t, len(healed.Parts), len(all.Failures))
					installed.Membership.Failures = nil
					require.NotEmpty(t, proof.Examine(events, proof.Run{Members: before}), "no leader failure is recorded")
				})
			})
		}
	}
}

func TestInjectionSucceedsIfAPartitionedLeaderRefusesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "", 1)
		s.refusesWithoutQuorum = true
		installed, _, _ := s.run(1, 0)
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	})
}

// Catches leader failures whose times count from their race, so that they seem to interrupt no request.
func TestInjectionNeedsNoClockOfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		s := newMemberStore(t, 5, "linearizable", "", 1)
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		view := struct {
			nemesis.View
			nemesis.Observer
		}{s, s}
		_, installed := fault.Install(t.Context(), s, view, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
		failures, requests := installed.Membership.Failures, installed.Membership.Requests
		require.Equal(t, requests[len(requests)-1].Invoke, failures[len(failures)-1].Healed, "the last restart")
	})
}

func TestInjectionBeginsWithAnUndisturbedReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "joint", "", 1)
		s.run(1, 0)
		afterFirstChange := s.lagging[1]
		require.Len(t, afterFirstChange, 5)
		require.Contains(t, afterFirstChange, "n6")
	})
}

// A default run heals the fault as soon as it is injected.
func TestInjectionAloneKillsPausesAndPartitionsTheLeader(t *testing.T) {
	for _, style := range []string{"joint", "stale", "added first"} {
		synctest.Test(t, func(t *testing.T) {
			installed, _, _ := newMemberStore(t, 5, style, "", 1).run(1, 0)
			var kinds []string
			for _, f := range installed.Membership.Failures {
				require.True(t, f.End <= f.Healing && f.Healing <= f.Healed && f.Healed > 0, "%+v", f)
				kinds = append(kinds, f.Kind)
			}
			require.Subset(t, kinds, []string{"killed", "paused", "partitioned"}, style)
		})
	}
}

// splitOfMajorities returns the index of the first partition that lasts for an election.
func splitOfMajorities(h *membership.History) int {
	return slices.IndexFunc(h.Failures, func(f membership.Failure) bool {
		return f.Kind == "partitioned" && f.Healing-f.End > 500*time.Millisecond
	})
}

func TestInjectionSeparatesTheOldMajorityFromTheNewOne(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			installed, _, _ := newMemberStore(t, 5, "joint", "", seed).run(seed, 0)
			h := installed.Membership
			cut := h.Failures[splitOfMajorities(h)]
			var before, removed []string
			for _, r := range h.Requests {
				if r.Listed != nil && r.Return <= cut.Start {
					before = r.Listed.Voters
				} else if r.Client == 1 && r.Invoke == cut.End && r.Op == membership.Remove {
					removed = append(removed, r.Member)
				}
			}
			hasMajority := func(voters []string) bool {
				return 2*len(nemesis.Without(voters, append(strings.Fields(cut.With), cut.Node)...)) < len(voters)
			}
			require.False(t, hasMajority(before), "seed %d", seed)
			require.True(t, hasMajority(nemesis.Without(before, removed...)), "seed %d", seed)
		})
	}
}

// Catches a schedule that leaves the removal of a leader to chance.
func TestInjectionRemovesTheLeader(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			installed, _, _ := newMemberStore(t, 5, "joint", "", seed).run(seed, 0)
			require.True(t, slices.ContainsFunc(installed.Membership.Requests, func(r membership.Request) bool {
				return r.Client == 0 && r.Op == membership.Remove && r.Member == r.Node && r.Result == membership.OK
			}), "seed %d", seed)
		})
	}
}

// Catches a race in which nobody can win the election, because the favored follower still lags from the previous race.
func TestOnlyAFollowerThatHasCaughtUpInheritsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "joint", "", 1)
		s.catchUp = 2 * time.Second
		_, healed, _ := s.run(1, 0)
		i := slices.IndexFunc(healed.Parts, func(a nemesis.ScriptAction) bool { return a.Install.Fault == "pause" })
		previous, cut, star := healed.Parts[i-2], healed.Parts[i-1], healed.Parts[i+1]
		require.GreaterOrEqual(t, cut.Install.Start-previous.Heal.Start, s.catchUp, "in virtual time")
		heir := nemesis.Without(cut.Install.Targets, star.Install.Targets...)
		require.Len(t, heir, 1)
		require.Less(t, cut.Heal.End, star.Heal.Start, "the others reach the heir before they reach each other")
	})
}

// Catches a schedule in which no node has to recover an uncommitted change of the voters from its log.
func TestInjectionRestartsALeaderThatCouldNotCommitARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		installed, _, _ := newMemberStore(t, 5, "joint", "", 1).run(1, 0)
		failures := installed.Membership.Failures
		i := splitOfMajorities(installed.Membership)
		split, kill := failures[i], failures[i+1]
		require.Equal(t, "killed", kill.Kind)
		require.Equal(t, split.Node, kill.Node)
		require.LessOrEqual(t, kill.End, split.Healing)
	})
}

// unstartable is a store whose killed nodes cannot be restarted. It cancels the injection at the first kill.
type unstartable struct {
	*memberStore
	cancel func()
}

func (s unstartable) Kill(ctx context.Context, id string) error {
	defer s.cancel()
	return s.memberStore.Kill(ctx, id)
}

func (unstartable) Restart(context.Context, string) error { return errors.New("no such file") }

func TestARaceEndsItsPartitionAlthoughTheLeaderCannotRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		s := unstartable{newMemberStore(t, 5, "linearizable", "", 1), func() {
			cancel()
			synctest.Wait()
		}}
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		active, _ := fault.Install(ctx, s, s, rand.New(rand.NewPCG(1, 1)))
		healed := active.Heal(t.Context())
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Len(t, healed.Parts, 2, "the partition and the kill")
		for link, cut := range s.Cuts {
			require.False(t, cut, link)
		}
	})
}

func TestHealingDoesNotWaitForAClusterThatWillBeDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "", 1)
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		active, _ := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		s.leaderless.Store(true)
		signal := discard.NewSignal()
		time.AfterFunc(5*time.Second, signal.Raise)
		begun := time.Now()
		healed := active.Heal(signal.Attach(t.Context()))
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Equal(t, 5*time.Second+discard.Grace, time.Since(begun), "in virtual time")
		require.Equal(t, membership.Unknown, healed.Membership.Requests[0].Result, "the failed listing is recorded")
	})
}

func TestTheMembersOfADiscardedClusterAreNotRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "", 1)
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		active, _ := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		active.(nemesis.Periodic).Act(t.Context())
		signal := discard.NewSignal()
		signal.Raise()
		begun := time.Now()
		healed := active.Heal(signal.Attach(t.Context()))
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Zero(t, time.Since(begun), "in virtual time")
		require.NotEmpty(t, healed.Membership.Requests, "the requests of the last race are recorded")
	})
}

// Catches a leader that refuses all changes, and that the next race replaces before anything has judged it.
func TestNoRaceCuresALeaderThatRefusesEveryChange(t *testing.T) {
	refusedAlone := func(r membership.Request) bool { return r.Client == 0 && strings.Contains(r.Error, "is pending") }
	met := 0
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, "linearizable", "the first successor refuses changes", seed)
			_, healed, all := s.run(seed, 0)
			if slices.ContainsFunc(all.Requests, refusedAlone) { // some races need no preparation
				met++
				require.Equal(t, nemesis.ResultNotHealed, healed.Result, "seed %d", seed)
				require.Contains(t, healed.Reason, "a change is pending")
			}
		})
	}
	require.Positive(t, met)
}

// Catches a verdict that waits for each limit of the fault in turn. The time is virtual.
func TestAFaultGivesUpSoonOnAChangeThatHangs(t *testing.T) {
	refusedAlone := func(r membership.Request) bool { return r.Client == 0 && strings.Contains(r.Error, "is pending") }
	met := 0
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			_, _, all := newMemberStore(t, 5, "linearizable", "the first successor refuses changes", seed).run(seed, 0)
			if first := slices.IndexFunc(all.Requests, refusedAlone); first >= 0 {
				met++
				tried := all.Requests[len(all.Requests)-1].Return - all.Requests[first].Invoke
				require.InDelta(t, 28, tried.Seconds(), 3, "seed %d", seed)
			}
		})
	}
	require.Positive(t, met)
}

func TestConcurrentReconfigFindsWrongResponses(t *testing.T) {
	for _, bug := range []string{"acknowledges too early", "refuses too early"} {
		for _, style := range []string{"linearizable", "stale", "added first"} {
			found := false
			for seed := uint64(0); seed < 20 && !found; seed++ {
				synctest.Test(t, func(t *testing.T) {
					_, _, all := newMemberStore(t, 5, style, bug, seed).run(seed, 12)
					found = errors.As(all.Check(), new(*membership.Violation))
				})
			}
			require.True(t, found, "%s, %s", bug, style)
		}
	}
}

// The order in which goroutines run varies, so this test checks every kill instead of counting detections.
func TestConcurrentReconfigChecksTheListingOfARestartedNode(t *testing.T) {
	kills := 0
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			installed, _, all := newMemberStore(t, 5, "linearizable", "lists slowly after a restart", seed).run(seed, 12)
			for i, f := range all.Failures[:len(all.Failures)-1] {
				if f.Kind != "killed" || slices.Contains(installed.Targets, f.Node) { // a target may have been removed
					continue
				}
				kills++
				require.True(t, slices.ContainsFunc(all.Requests, func(r membership.Request) bool {
					return r.Listed != nil && r.Node == f.Node && r.Invoke >= f.End && r.Invoke <= all.Failures[i+1].Start
				}), "seed %d: %s was not asked after its kill at %v", seed, f.Node, f.End)
			}
		})
	}
	require.Positive(t, kills)
}

func TestConcurrentReconfigRestartsANodeWhileTheMembersDiffer(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			installed, _, _ := newMemberStore(t, 3+2*int(seed%2), "linearizable", "", seed).run(seed, 0)
			h := installed.Membership
			require.False(t, h.Initial.Equal(membership.Config{Voters: installed.Members.Voters}), "seed %d", seed)
			last := h.Failures[len(h.Failures)-1]
			require.Equal(t, "killed", last.Kind)
			for _, r := range h.Requests {
				require.True(t, r.Op == membership.List || r.Return < last.Start-2*time.Second, "seed %d: %v", seed, r)
			}
			listing := h.Requests[len(h.Requests)-1]
			require.Equal(t, last.Node, listing.Node)
			require.GreaterOrEqual(t, listing.Invoke, last.End)
		})
	}
}

// The leader responds first and correctly, so only the listings of the followers show that the system is at fault.
func TestConcurrentReconfigListsAtEveryVoterIfItCannotRestore(t *testing.T) {
	unrestored := 0
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, "linearizable", "", seed)
			fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
			active, installed := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
			s.diverged.Store(true)
			healed := active.Heal(t.Context())
			if healed.Result == nemesis.ResultNotHealed { // the installation may have ended with the original members
				unrestored++
				require.ErrorAs(t, installed.Membership.Append(healed.Membership).Check(), new(*membership.Violation))
			}
		})
	}
	require.Positive(t, unrestored)
}

func TestConcurrentReconfigNotesARoundThatFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "", 1)
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		active, _ := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		s.leaderless.Store(true)
		active.(nemesis.Periodic).Act(t.Context())
		s.leaderless.Store(false)
		healed := active.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Len(t, healed.Notes, 1)
		require.Contains(t, healed.Notes[0], "A race of concurrent-reconfig did not complete")
	})
}

// A broken membership command is reported with its operation and node, and is never a violation.
func TestConcurrentReconfigReportsBrokenCommands(t *testing.T) {
	for bug, message := range map[string]string{
		"fails":          `(add|add-learner|remove) n\d at n\d: permission denied`,
		"hangs":          `(add|add-learner|remove) n\d at n\d: no response`,
		"panics":         `(add|add-learner|remove) n\d at n\d: panic: nil map`,
		"lists nonsense": `list members at n\d: the response contains "<nobody>"`,
	} {
		t.Run(bug, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, 5, "linearizable", bug, 1)
				installed, healed, all := s.run(1, 2)
				require.NoError(t, all.Check())
				require.True(t, s.Whole(), "the leader failure is healed in any case")
				if bug == "lists nonsense" {
					require.Equal(t, nemesis.ResultNotHealed, healed.Result)
					require.Regexp(t, "could not be restored: "+message, healed.Reason)
					return
				}
				require.Equal(t, nemesis.ResultIndeterminate, installed.Result)
				require.Regexp(t, message, installed.Reason)
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.Len(t, s.Nodes(), 5)
			})
		})
	}
}

// A node that exits during the fault is the system's failure, which the runner reports. It must not be a harness error.
func TestConcurrentReconfigRestartsANodeThatExited(t *testing.T) {
	for _, node := range []string{"n1", "n2", "n3", "n4", "n5"} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, "linearizable", "", 1)
			fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
			active, installed := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.NoError(t, s.Kill(t.Context(), node))
			healed := active.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			time.Sleep(time.Hour)
		})
	}
}

// full is a cluster that has no room for another node.
type full struct {
	*memberStore
	most int
}

func (f full) Most() int { return f.most }

func TestAMembershipChangeCountsOnlyIfItHasAnEffect(t *testing.T) {
	check := func(t *testing.T, name, style, bug string, room int, seed uint64) {
		s := newMemberStore(t, 3+int(seed%3), style, bug, seed)
		before := nemesis.IDs(s)
		var c cluster.Cluster = full{s, len(before) + room}
		fault, _ := catalogue.Find(name)
		if fault.Check(c) != nil {
			return
		}
		active, installed := fault.Install(t.Context(), c, s, rand.New(rand.NewPCG(seed, 1)))
		// Every removal is ineffective in both faulty stores, but the second does add members.
		onlyAdded := installed.Quorum != nil && len(nemesis.Without(before, installed.Quorum.Voters...)) == 0
		switch {
		case bug == "" || bug == "removed members vote" && name == "grow" && onlyAdded:
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Empty(t, installed.Untested)
			require.NotNil(t, installed.Quorum)
			require.ElementsMatch(t, installed.Members.Voters, s.voters(), "the second change is undone")
		case style == "joins":
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Contains(t, installed.Untested, "acknowledged no change")
		default:
			require.Equal(t, nemesis.ResultIndeterminate, installed.Result)
			require.Contains(t, installed.Reason, "had no effect")
		}
		event := nemesis.Event{ID: 1, Fault: name, Phase: nemesis.Install, Outcome: installed}
		require.Equal(t, installed.Untested != "", judge.Missed(event, nil))
		healed := active.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.True(t, s.Whole())
		require.ElementsMatch(t, before, nemesis.IDs(s))
		if installed.Quorum != nil {
			require.Empty(t, proof.Examine([]nemesis.Event{event}, proof.Run{Members: before}))
			installed.Quorum.Connected = before
			require.NotEmpty(t, proof.Examine([]nemesis.Event{event}, proof.Run{Members: before}))
		}
		time.Sleep(time.Hour)
	}
	names := []string{reconfig.ConcurrentReconfig, "swap", "grow", "shrink", "remove-leader", "readd", "replace"}
	for _, name := range names {
		for _, style := range []string{"linearizable", "added first", "joins"} {
			for _, bug := range []string{"", "pretends", "removed members vote"} {
				for seed, room := range []int{9, 9, 9, 0} {
					t.Run(fmt.Sprint(name, "/", style, "/", bug, "/", seed), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { check(t, name, style, bug, room, uint64(seed)) })
					})
				}
			}
		}
	}
}

func (s *memberStore) voters() (voters []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, votes := range s.members {
		if votes {
			voters = append(voters, id)
		}
	}
	return voters
}
