package crashimage

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/cluster/netns"
	"coup/cluster/powerfs"
	"coup/history"
	"coup/internal/judge/exits"
	"coup/internal/judge/imagetrial"
	"coup/systems"
	"coup/workload"
)

func TestMain(m *testing.M) {
	netns.Init()
	if !netns.Inside() && cluster.RequireCapabilities(netns.Capabilities(context.Background())) == nil {
		code, err := netns.Enter()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// storeProgram is the path of teststore, once buildStore has returned.
var storeProgram string

// buildStore builds teststore for a test and its subtests.
func buildStore(t *testing.T) {
	storeProgram = filepath.Join(t.TempDir(), "teststore")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", storeProgram, "./teststore")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// unwatched is software whose writes coup must not watch.
type unwatched struct{ cluster.Software }

func (u unwatched) Process(l cluster.Launch) (cluster.Process, error) {
	p, err := u.Software.Process(l)
	p.WatchWrites = new(false)
	return p, err
}

// exploreStore records a store while a client writes to it, without any fault. It then explores the images until a
// failure is confirmed, or the counts are enough.
func exploreStore(t *testing.T, behavior string, nodes int, enough func(record.CrashImages) bool,
	changes ...func(*Setup)) (Result, string) {
	behavior, isUnwatched := strings.CutPrefix(behavior, "unwatched-")
	dir, store := t.TempDir(), newStore(behavior, t.TempDir())
	var software cluster.Software = store
	if isUnwatched {
		software = unwatched{store}
	}
	s := Setup{Recording: &disktrace.Recording{Limit: disktrace.MaxTrace}, Coverage: new(crashpoint.Coverage),
		Exits:    exits.Rules{Patterns: exits.Patterns(systems.ExitPatternsOf(store))},
		Triggers: []crashpoint.Trigger{crashpoint.Load},
		Clock:    time.Now(), Dir: dir, Budget: 2 * time.Minute, Formation: time.Minute, CPUs: 1, Seed: 1,
		Stalled: func() time.Duration { return 0 }, Confirmed: func(checker.Failure) bool { return true },
		Connect: func(nodes func() []cluster.Node) (systems.Connection, func() workload.Client, error) {
			connection, err := store.Connect(systems.Settings{}, nodes)
			return connection, connection.Client, err
		}}
	c, err := netns.Start(disktrace.NewContext(t.Context(), s.Recording),
		cluster.Options{Nodes: nodes, Software: software, Binary: storeProgram, LoseUnsynced: true, Dir: dir})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close(context.Background())) }()
	connection, client, _ := s.Connect(c.Nodes)
	for _, n := range c.Nodes() {
		require.Eventually(t, func() bool {
			_ = c.(cluster.Killer).Restart(t.Context(), n.ID) // if it has given up on the first node
			return connection.Observe(t.Context(), n).Error == ""
		}, time.Minute, 10*time.Millisecond)
	}
	s.Timeline.Load = time.Since(s.Clock)
	var events []history.Event
	for i := range 20 {
		op := workload.Op{F: history.Write, Key: fmt.Sprint("k", i%3), Value: history.Int(i), Node: "n1"}
		if strings.HasPrefix(behavior, "follower-") {
			op.Node = "n2"
		}
		invoked, done := op.Invocation(time.Since(s.Clock)), client().Do(t.Context(), op)
		invoked.Index, done.Index, done.Time = int64(2*i), int64(2*i+1), time.Since(s.Clock)
		events = append(events, invoked, done)
	}
	s.Ops, err = history.Ops(events)
	require.NoError(t, err)
	var e *explorer
	s.Environment, s.Progress = c.(disktrace.Environment), func(counts record.CrashImages, activity string) {
		switch {
		case activity != "" || enough == nil || !enough(counts):
		case e.crew.trials > 0:
			e.drain() // running trials may add classes, and each calls Progress again
		default:
			e.Budget = 0 // an interrupt would leave the last suspects unreviewed
		}
	}
	for _, change := range changes {
		change(&s)
	}
	e = newExplorer(s)
	return e.run(t.Context()), dir
}

func TestImagesInNamespaces(t *testing.T) {
	if err := powerfs.Possible(); err != nil || !netns.Inside() || disktrace.CheckSpace(os.TempDir()) != nil {
		t.Skip("needs namespaces, FUSE and free space")
	}
	buildStore(t)
	t.Run("a correct store", func(t *testing.T) {
		r, _ := exploreStore(t, "correct", 1, func(c record.CrashImages) bool {
			return c.WithData >= 20 && c.InRecovery > 0 && c.Skipped > 0 && c.CheckedClasses == c.Classes
		})
		require.Empty(t, r.Failures)
		require.Empty(t, r.Notes)
		require.Zero(t, r.Counts.Unconfirmed+r.Counts.PartlyChecked, r.Counts.Suspects)
		require.GreaterOrEqual(t, r.Counts.WithData, 20)
		require.Positive(t, r.Counts.InRecovery*r.Counts.Skipped)
		require.Equal(t, r.Counts.Classes, r.Counts.CheckedClasses)
		require.True(t, r.Worthwhile)
	})
	t.Run("faster live crashes", func(t *testing.T) {
		r, _ := exploreStore(t, "correct", 1, nil, func(s *Setup) { s.Budget, s.LiveRate = 3*time.Second, 1e6 })
		require.False(t, r.Worthwhile)
	})
	// The images of this bug are all equal to the correct one after the last compaction.
	t.Run("a missing fsync", func(t *testing.T) {
		r, dir := exploreStore(t, "unsynced", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
		require.FileExists(t, filepath.Join(dir, r.Failures[0].Trials[0].Data.File))
		require.Equal(t, "lost write", r.Failures[0].Signature)
		require.NotContains(t, r.Failures[0].Hint, "working directory")
	})
	t.Run("a file in the working directory", func(t *testing.T) {
		r, _ := exploreStore(t, "unsynced-with-journal", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
		require.Contains(t, r.Failures[0].Hint, "working directory")
	})
	t.Run("a missing fsync after the end of the images", func(t *testing.T) {
		r, _ := exploreStore(t, "unsynced", 1, nil, func(s *Setup) { s.Until = s.Timeline.Load })
		require.Empty(t, r.Failures)
		require.Positive(t, r.Counts.Checked)
	})
	t.Run("a missing fsync in a run that has failed", func(t *testing.T) {
		r, _ := exploreStore(t, "unsynced", 1, nil, func(s *Setup) { s.Intact = s.Timeline.Load })
		require.Len(t, r.Failures, 1, r.Notes)
	})
	t.Run("damage that the failure of the run has left", func(t *testing.T) {
		r, _ := exploreStore(t, "poisoned", 1, func(c record.CrashImages) bool { return c.Unconfirmed > 0 },
			func(s *Setup) {
				// While the damage is being done or repaired, a power loss may show it although a mere kill does not.
				during := func(op history.Op) record.Span { return record.Span{From: op.Invoke, To: op.Return} }
				s.Intact, s.Excluded = s.Ops[5].Invoke, []record.Span{during(s.Ops[5]), during(s.Ops[15])}
			})
		require.Empty(t, r.Failures)
		require.Contains(t, strings.Join(r.Notes, " "), "Only the time before the first fault")
	})
	t.Run("a node that cannot restart", func(t *testing.T) {
		r, dir := exploreStore(t, "refuses", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
		f := r.Failures[0]
		require.Equal(t, "n1 cannot restart: log.tmp is in the way", f.Title)
		require.NotEmpty(t, f.Suspects[0].Repeat)
		require.FileExists(t, filepath.Join(dir, f.Data[0], "log.tmp"))
		require.FileExists(t, filepath.Join(dir, f.Data[0]+LogSuffix))
	})
	t.Run("a recovery that is not atomic", func(t *testing.T) {
		r, _ := exploreStore(t, "in-place", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
		require.Equal(t, "lost write", r.Failures[0].Signature)
		require.NotNil(t, r.Failures[0].Events[1].CrashPoint, "it needs a second crash")
	})
	for behavior, title := range map[string]string{"write-crashes": "the log is closed", "write-is-dropped": "stale value",
		"write-destroys": "lost write", "write-is-refused": "a write at n1 fails: read-only",
		"write-exits": "It had been serving", "serves-too-early": "lost write"} {
		t.Run("damage after an interrupted compaction: "+behavior, func(t *testing.T) {
			r, _ := exploreStore(t, behavior, 1, nil, func(s *Setup) {
				s.Only = []string{"fsync log.tmp (new 1st)"}
				s.Excluded = []record.Span{{From: -time.Hour, To: s.Timeline.Load}}
				if behavior == "write-is-refused" {
					s.Formation = 10 * time.Second
				}
			})
			require.Len(t, r.Failures, 1, r.Notes)
			require.Contains(t, fmt.Sprint(r.Failures[0].Signature, r.Failures[0].Title, r.Failures[0].Proof), title)
		})
	}
	for behavior, title := range map[string]string{"late-crash": "has met an old file", "late-loss": "lost write"} {
		t.Run("damage that shows seconds after the recovery: "+behavior, func(t *testing.T) {
			r, _ := exploreStore(t, behavior, 1, nil, func(s *Setup) {
				s.Only, s.Watch = []string{"fsync log.tmp (new 1st)"}, 4*time.Second // the lateDamage of teststore
				s.Excluded = []record.Span{{From: -time.Hour, To: s.Timeline.Load}}
			})
			require.Len(t, r.Failures, 1, r.Notes)
			require.Contains(t, fmt.Sprint(r.Failures[0].Signature, r.Failures[0].Title, r.Failures[0].Proof), title)
		})
	}
	t.Run("damage that shows at the next restart", func(t *testing.T) {
		r, _ := exploreStore(t, "hides-later-writes", 1, nil, func(s *Setup) {
			s.Only, s.Watch = []string{"fsync log.tmp (new 1st)"}, 100*time.Millisecond
			s.Excluded = []record.Span{{From: -time.Hour, To: s.Timeline.Load}}
		})
		require.Len(t, r.Failures, 1, r.Notes)
		require.Equal(t, "lost write", r.Failures[0].Signature)
		require.Contains(t, r.Failures[0].Suspects[0].Text, "second restart")
	})
	t.Run("a logged crash that needs no second restart", func(t *testing.T) {
		r, _ := exploreStore(t, "survives-a-crash", 1, nil, func(s *Setup) {
			s.Only, s.Watch = []string{"fsync log.tmp (new 1st)"}, 100*time.Millisecond
			s.Excluded = []record.Span{{From: -time.Hour, To: s.Timeline.Load}}
		})
		require.Len(t, r.Failures, 1, r.Notes)
		require.NotContains(t, r.Failures[0].Suspects[0].Text, "second restart")
	})
	for behavior, title := range map[string]string{"follower-refuses-reads": "a read at n2 fails: stuck",
		"follower-refuses-writes": "a write at n2 fails: stuck", "follower-is-empty-until-a-write": "stale value"} {
		t.Run("damage that a peer would cover up: "+behavior, func(t *testing.T) {
			r, _ := exploreStore(t, behavior, 2, nil, func(s *Setup) {
				s.Only, s.Formation = []string{"write pending (new 1st)"}, 5*time.Second
			})
			require.Len(t, r.Failures, 1, r.Notes)
			require.Contains(t, fmt.Sprint(r.Failures[0].Signature, r.Failures[0].Title, r.Failures[0].Proof), title)
		})
	}
	t.Run("whole clusters at once", func(t *testing.T) {
		var sandboxes watchedSandboxes
		r, _ := exploreStore(t, "correct", 3, func(c record.CrashImages) bool { return c.WithData >= 10 },
			sandboxes.watch, func(s *Setup) { s.Watch = time.Second })
		require.Empty(t, r.Failures)
		require.Zero(t, r.Counts.Unconfirmed, r.Counts.Suspects)
		require.GreaterOrEqual(t, r.Counts.WithData, 10)
		require.Greater(t, sandboxes.mostClusters, 1)
		require.Zero(t, sandboxes.sharedStarts)
	})
	t.Run("a failure of a cluster is confirmed alone", func(t *testing.T) {
		var sandboxes watchedSandboxes
		r, _ := exploreStore(t, "unsynced", 3, nil, sandboxes.watch)
		require.Len(t, r.Failures, 1, r.Notes)
		require.Positive(t, sandboxes.sharedStarts)
		require.False(t, sandboxes.overlapped)
	})
	t.Run("a cluster that only works in the network of the run", func(t *testing.T) {
		sandboxes := watchedSandboxes{unreachable: true}
		r, _ := exploreStore(t, "correct", 2, func(c record.CrashImages) bool { return c.WithData >= 3 },
			sandboxes.watch)
		require.Empty(t, r.Failures)
		require.Zero(t, r.Counts.Unconfirmed, r.Counts.Suspects)
		require.GreaterOrEqual(t, r.Counts.WithData, 3)
		require.False(t, sandboxes.overlapped)
	})
	t.Run("data outside the data directory", func(t *testing.T) {
		r, _ := exploreStore(t, "outside", 1, nil)
		require.Empty(t, r.Failures)
		require.Positive(t, r.Counts.Unconfirmed)
		require.Contains(t, strings.Join(r.Notes, " "), ", outside {data}")
		require.Empty(t, imagetrial.Doubts(r.Suspects))
		require.False(t, r.Worthwhile)
	})
	t.Run("outside data of an unwatched store", func(t *testing.T) {
		r, _ := exploreStore(t, "unwatched-outside", 1, nil)
		require.Empty(t, r.Failures)
		require.Contains(t, strings.Join(r.Notes, " "), ", outside {data}")
		require.Empty(t, imagetrial.Doubts(r.Suspects))
	})
	t.Run("an outside log of an unwatched store", func(t *testing.T) {
		r, _ := exploreStore(t, "unwatched-forgets-and-logs", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
	})
	t.Run("an outside file that no recovery reads", func(t *testing.T) {
		r, _ := exploreStore(t, "forgets-and-logs", 1, nil)
		require.Len(t, r.Failures, 1, r.Notes)
	})
	t.Run("a node that exits without its peer", func(t *testing.T) {
		r, _ := exploreStore(t, "impatient", 2, func(c record.CrashImages) bool {
			return c.WithData > 0 && c.PartlyChecked > c.Classes
		})
		require.Empty(t, r.Failures)
		require.Empty(t, r.Notes)
		require.Zero(t, r.Counts.Unconfirmed, r.Counts.Suspects)
		require.Empty(t, imagetrial.Doubts(r.Suspects))
		require.Positive(t, r.Counts.PartlyChecked*r.Counts.WithData)
	})
	// Images of the first start come last, so a slow machine may not reach those of n2 among all others.
	t.Run("the judge dismisses such an exit", func(t *testing.T) {
		r, _ := exploreStore(t, "impatient", 2, func(c record.CrashImages) bool { return len(c.Suspects) > 0 },
			func(s *Setup) { s.Only = []string{"create joined", "fsync log"} })
		require.Empty(t, r.Failures)
		require.Zero(t, r.Counts.Unconfirmed, r.Counts.Suspects)
		require.Contains(t, fmt.Sprint(r.Counts.Suspects), "ruled out: without its peers")
		require.Empty(t, imagetrial.Doubts(r.Suspects))
	})
}
