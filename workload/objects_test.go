package workload

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// store is a store for all kinds of objects, in which every operation completes instantly. broken names a bug to
// inject.
type store struct {
	broken   string
	revision uint64
	held     map[string]history.Value
	lists    map[string][]history.Value
	changes  map[string][]history.Value // pairs of a revision and a value
	owner    map[string]history.Value   // the token of each held lock
	taken    map[string]uint64          // how often each lock was acquired
	expires  map[string]uint64          // the revision at which each lock expires
	at       map[string]uint64
	lives    map[string]uint64 // the revision at which the session of each ephemeral key expires
	kept     map[string]string // the values written by transactions
}

// live implements serve for ephemeral keys.
func (s *store) live(op Op, e *history.Event) {
	s.revision++
	until, known := s.lives[op.Key]
	switch over := known && s.revision >= until; {
	case op.F == history.Read && s.revision < until && !(s.broken == "gone too early" && op.Node == "n2" &&
		s.revision > until-40):
		e.Value = s.held[op.Key]
	case op.F == history.Read:
	case over:
		e.Type, e.Error = history.Fail, "session expired"
	case op.F == history.Write:
		s.lives[op.Key], s.held[op.Key] = s.revision+50, op.Value
	case s.broken != "outlives its session":
		s.lives[op.Key] = s.revision
	}
}

// sequence implements serve for queues, counters and IDs. Each is a list, and the bug "lost" drops one addition.
func (s *store) sequence(op Op, e *history.Event) {
	list := s.lists[op.Key]
	switch op.F {
	case history.Dequeue:
		if len(list) > 0 {
			e.Value, s.lists[op.Key] = list[0], list[1:]
		}
	case history.Read:
		sum := history.Int(0)
		for _, amount := range list {
			sum += amount.(history.Int)
		}
		e.Value = sum
	case history.Generate:
		e.Value = history.Int(len(list))
		fallthrough
	default:
		if s.revision++; s.broken != "lost" || s.revision != 100 {
			s.lists[op.Key] = append(list, op.Value)
		}
	}
}

func (s *store) serve(op Op, e *history.Event) {
	s.revision++
	switch op.F {
	case history.Add, history.Append:
		s.lists[op.Key] = append(s.lists[op.Key], op.Value)
		if lost := s.lists[op.Key]; s.broken == "lost" && len(lost) == 10 {
			s.lists[op.Key] = lost[1:]
		}
	case history.Read:
		if op.Key[0] == 'r' {
			e.Value, e.Revision = s.held[op.Key], s.at[op.Key]
			return
		}
		list := append([]history.Value{}, s.lists[op.Key]...)
		if n := len(list); s.broken == "reordered" && op.Node == "n2" && n > 5 {
			list[4], list[5] = list[5], list[4]
		}
		e.Value = history.ListOf(list...)
	case history.Write, history.CAS:
		wanted := op.Value
		if pair, cas := op.Value.(history.Pair); cas {
			if s.held[op.Key] != history.Value(history.Int(pair[0])) {
				e.Type, e.Error = history.Fail, history.ErrorMismatch
				return
			}
			wanted = history.Int(pair[1])
		}
		if e.Revision = s.revision; s.broken == "forgotten" && s.revision%50 == 0 {
			return
		}
		s.held[op.Key], s.at[op.Key] = wanted, s.revision
		s.changes[op.Key] = append(s.changes[op.Key], history.ListOf(history.Int(s.revision), wanted))
	case history.Acquire:
		if s.owner[op.Key] != nil && s.revision < s.expires[op.Key] && s.broken != "two holders" {
			e.Type, e.Error = history.Fail, "held"
			return
		}
		s.taken[op.Key]++
		s.expires[op.Key] = s.revision + 20
		token := history.Int(s.revision)
		if s.broken == "forgotten tokens" {
			token = history.Int(s.taken[op.Key] % 5)
		}
		s.owner[op.Key], e.Value = token, token
	case history.Release:
		switch {
		case s.broken == "release without effect":
		case s.broken != "two holders" && (s.owner[op.Key] != op.Value || s.revision >= s.expires[op.Key]):
			e.Type, e.Error = history.Fail, "not the holder"
		case s.owner[op.Key] == op.Value:
			delete(s.owner, op.Key)
		}
	case history.Watch:
		s.watch(op, e)
	case history.Txn:
		t, _ := NewTransaction(op.Value)
		for _, key := range t.Keys {
			t.Held[key] = s.kept[key]
		}
		if s.broken == "forgotten" && s.revision%200 == 0 {
			clear(s.kept)
		}
		found, write := t.Do()
		for _, key := range t.Keys {
			if value, changes := write[key]; changes {
				s.kept[key] = value
			}
			if s.broken == "half done" && s.revision%50 == 0 {
				break
			}
		}
		e.Value = found
	}
}

func (s *store) watch(op Op, e *history.Event) {
	from, _ := op.Value.(history.Int)
	if e.Revision = s.revision; from == 0 {
		return
	}
	if s.broken == "told again" && op.Node == "n2" && s.revision > 300 {
		from -= 100
	}
	var reported []history.Value
	for _, change := range s.changes[op.Key] {
		if change.(history.List).Elements()[0].(history.Int) >= from {
			reported = append(reported, change)
		}
	}
	if s.broken == "skipped" && len(reported) == 1 {
		reported = nil
	}
	e.Value = history.ListOf(reported...)
}

// Catches a final report without a key, requested by a watcher that never ran during the load.
func TestFinalWatchesHaveAKey(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	g := watchWorkload.Load(Options{Seed: 5, Nodes: nodes, Rate: 100, Concurrency: 40, Keys: 3, KeyPrefix: "r",
		Until: 300 * time.Millisecond})
	trial := newTrial(1, 0, 0)
	s := &store{held: map[string]history.Value{}, at: map[string]uint64{}, changes: map[string][]history.Value{}}
	trial.serve = s.serve
	trial.play(g, time.Minute)
	trial.play(g.Final(FinalReadOptions{Seed: 5, Nodes: nodes, Until: 3 * time.Second}), time.Minute)
	for _, e := range trial.events {
		require.NotEmpty(t, e.Key)
	}
}

// Each workload passes on a correct store, uses every operation of its model, and exposes the bugs that it is meant to
// find.
func TestWorkloadsFindTheirBugs(t *testing.T) {
	all := map[string][]string{
		"register": {"forgotten"},
		"set":      {"lost"}, "log": {"reordered", "lost"}, "lock": {"forgotten tokens", "two holders", "release without effect"}, "watch": {"told again", "skipped"},
		"ephemeral": {"gone too early", "outlives its session"}, "transactions": {"half done"},
		"bank": {"half done", "forgotten"}, "queue": {"lost"}, "counter": {"lost"}, "ids": {"lost"},
	}
	for _, w := range All() {
		if hasOwnModel(w) {
			continue // see TestOwnModelsFindTheirBugs
		}
		if TraitsOf(w.Name()).Revisions {
			continue // see TestInjectedBugsInMemory in package liars
		}
		if TraitsOf(w.Name()).SQL {
			continue // see TestPostgreSQLOnRealServers in package sqlclient
		}
		name, dataModel := w.Name(), w.Model()
		bugs := all[dataModel]
		require.NotEmpty(t, bugs, "plant a bug in store, above, that workloads of the model %s find", dataModel)
		for _, broken := range append(bugs, "") {
			t.Run(name+" "+broken, func(t *testing.T) {
				load, err := Find(name)
				require.NoError(t, err)
				s := &store{
					broken: broken, held: map[string]history.Value{}, lists: map[string][]history.Value{}, at: map[string]uint64{},
					changes: map[string][]history.Value{}, owner: map[string]history.Value{}, taken: map[string]uint64{},
					expires: map[string]uint64{},
					lives:   map[string]uint64{}, kept: map[string]string{},
				}
				trial := newTrial(1, 0, 2)
				trial.serve = s.serve
				if dataModel == "ephemeral" {
					trial.serve = s.live
				}
				if dataModel == "queue" || dataModel == "counter" || dataModel == "ids" {
					trial.serve = s.sequence
				}
				prefix := map[string]string{"watch": "r", "register": "r"}[dataModel]
				nodes := []string{"n1", "n2", "n3"}
				g := load.Load(Options{Seed: 5, Nodes: nodes, Rate: 100, Keys: 3, KeyPrefix: prefix, Until: 8 * time.Second})
				trial.play(g, time.Minute)
				final := g.Final(FinalReadOptions{Seed: 5, Nodes: nodes, Until: time.Minute})
				trial.play(final, time.Minute)
				if broken == "" {
					require.Empty(t, final.Missing())
				}
				ops, err := history.Ops(trial.events)
				require.NoError(t, err)
				report := checker.CheckHistory(context.Background(), ops, nil, checker.Options{Model: load.Model()})
				if broken != "" {
					require.Equal(t, record.Violation, report.Verdict)
					return
				}
				require.Equal(t, record.Pass, report.Verdict, report.Reasons)
				done := map[history.F]int{}
				for _, op := range ops {
					if op.Outcome == history.OK {
						done[op.F]++
					}
				}
				for _, f := range model.Does(load.Model()) {
					require.Greater(t, done[f], 50, f)
				}
			})
		}
	}
}

// Catches a seed whose transactions each have a single operation, so that neither partial transactions nor broken
// isolation could be observed.
func TestEverySeedHasMultiOperationTransactions(t *testing.T) {
	for _, load := range []Definition{appendWorkload, bankWorkload} {
		for seed := range uint64(100) {
			g, several := load.Load(Options{Seed: seed, Nodes: []string{"n1"}, Concurrency: 400}), 0
			for now := time.Duration(0); now < 3*time.Second; now += 10 * time.Millisecond {
				next := g.Next(now)
				if list, asked := next.Op.Value.(history.List); asked && len(list.Elements()) > 1 {
					several++
				}
			}
			require.Greater(t, several, 100, "%s, seed %d", load.Name, seed)
		}
	}
}

// Catches clients that abandon what they hold while all nodes are down, so that nothing is left to release.
func TestReleasesAreRetriedDuringAnOutage(t *testing.T) {
	for _, load := range []Definition{lockWorkload, ephemeralWorkload} {
		g := load.Load(Options{Seed: 5, Nodes: []string{"n1", "n2"}, Rate: 200, Until: 6 * time.Second})
		trial := newTrial(1, 0, 0)
		s := &store{owner: map[string]history.Value{}, taken: map[string]uint64{}, expires: map[string]uint64{},
			held: map[string]history.Value{}, lives: map[string]uint64{}}
		tried := 0
		trial.serve = func(op Op, e *history.Event) {
			switch down := trial.now > 2*time.Second && trial.now < 5*time.Second; {
			case down:
				e.Type, e.Error = history.Fail, "unreachable"
				if op.F == history.Release {
					tried++
				}
			case load.Name == "ephemeral":
				s.live(op, e)
			default:
				s.serve(op, e)
			}
		}
		trial.play(g, time.Minute)
		require.Greater(t, tried, 20, load.Name)
		served := 0
		for _, e := range trial.events {
			if e.Time > 5*time.Second && e.Type == history.OK && e.F == history.Release {
				served++
			}
		}
		require.Greater(t, served, 5, "%s goes on", load.Name)
	}
}

// Catches final reads that insist on followers when only the leader serves, and reads that excuse a node that should
// have responded.
func TestFinalReadsFindTheServingNode(t *testing.T) {
	for _, name := range []string{"set", "log", "append", "bank"} {
		for _, alone := range []bool{true, false} {
			load, err := Find(name)
			require.NoError(t, err)
			s := &store{lists: map[string][]history.Value{}, kept: map[string]string{}}
			trial := newTrial(1, 0, 0)
			trial.serve = func(op Op, e *history.Event) {
				if op.Node != "n2" {
					e.Type, e.Error = history.Fail, "not_leader"
					return
				}
				s.serve(op, e)
			}
			nodes := []string{"n1", "n2", "n3"}
			g := load.Load(Options{Seed: 5, Nodes: nodes, Keys: 3, Until: 3 * time.Second, SwitchOnFailure: true})
			trial.play(g, time.Minute)
			final := g.Final(FinalReadOptions{Seed: 5, Nodes: nodes, Until: 20 * time.Second, Alone: alone})
			trial.play(final, time.Minute)
			require.Equal(t, alone, len(final.Missing()) == 0, name)
		}
	}
}
