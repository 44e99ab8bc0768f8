package crashpoint

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRunsAddToOneFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "coverage.json")
	var runs []*Coverage
	for range 2 {
		c, err := Open(path)
		require.NoError(t, err)
		runs = append(runs, c)
	}
	for i, point := range []string{"mkdir a", "mkdir b"} {
		runs[i].Saw(Load, map[string]int{point: 1, "mkdir c": 1})
		runs[i].Record(Attempt{Trigger: Load}, &Hit{Point: point, Mode: Names})
		require.NoError(t, runs[i].Save())
		require.NoError(t, runs[i].Save())
	}
	next, err := Open(path)
	require.NoError(t, err)
	require.Equal(t, Summary{Seen: []string{"mkdir a", "mkdir b", "mkdir c"}, NeverHit: []string{"mkdir c"}},
		next.Summary())
	require.Equal(t, 2, next.total.Points["mkdir c"].seen())
	require.Equal(t, "mkdir c", next.candidates([]Trigger{Load}, rand.New(rand.NewPCG(1, 0)))[0].point)
	require.NotEqual(t, next.Next("mkdir c"), next.Next("mkdir a"), "a second hit uses another mode")
}

func TestADamagedFileIsReportedAndRebuilt(t *testing.T) {
	for _, text := range []string{"", `{"version":1,"poi`, "null", `{"version":2}`, `{"version":1,"points":{"x y":{}}}`,
		`{"version":1,"points":{"mkdir a":{"hits":{"after":-1}}}}`} {
		path := filepath.Join(t.TempDir(), "coverage.json")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		c, err := Open(path)
		require.ErrorContains(t, err, path, text)
		c.Saw(Load, map[string]int{"mkdir b": 1})
		require.NoError(t, c.Save())
		c, err = Open(path)
		require.NoError(t, err)
		require.Equal(t, []string{"mkdir b"}, c.Summary().Seen)
	}
}

// The modeled program reaches a fixed sequence of points for each trigger, and stops at the first armed one. The
// snapshot is hidden behind recovery and steady-state points, and one point occurred once and never again.
func TestTheSearchHitsEveryPointWithFewRepeats(t *testing.T) {
	sequence := func(name string, n int) (points []string) {
		for i := range n {
			points = append(points, fmt.Sprintf("create %s/%c", name, 'a'+i))
		}
		return points
	}
	steady := slices.Repeat(sequence("steady", 2), 50)
	program := map[Trigger][]string{
		Load: steady, Restart: slices.Concat(sequence("recovery", 10), steady), Stop: sequence("shutdown", 3),
		Lag: slices.Concat(sequence("recovery", 10), steady, sequence("snapshot", 10)),
	}
	for seed := range uint64(50) {
		rng, c := rand.New(rand.NewPCG(seed, 0)), new(Coverage)
		c.Saw(Load, map[string]int{"create once": 1})
		for range 40 {
			a := c.Choose([]Trigger{Lag, Restart, Load, Stop}, rng)
			var hit *Hit
			for _, point := range program[a.Trigger] { // the rest is seen while the node recovers
				c.Saw(a.Trigger, map[string]int{point: 1})
				if hit == nil && (a.Plan.Points[point] != "" || !slices.Contains(a.Plan.Known, point)) {
					hit = &Hit{Point: point, Mode: After}
				}
			}
			c.Record(a, hit)
		}
		s := c.Summary()
		require.Len(t, s.Seen, 26)
		require.Equal(t, []string{"create once"}, s.NeverHit, "seed %d", seed)
	}
}

// Recovery points that another fault caused are credited to Load as well, but the workload does not repeat them.
func TestTheSearchStartsWithTheRareCallsThatTheWorkloadRepeats(t *testing.T) {
	armed := 0
	for seed := range uint64(50) {
		c := new(Coverage)
		c.Saw(Load, map[string]int{"write log": 5000, "create snapshot": 10, "rename snapshot": 10,
			"mkdir a": 1, "mkdir b": 1, "mkdir c": 1, "mkdir d": 1, "mkdir e": 1})
		a := c.Choose([]Trigger{Lag, Restart, Load}, rand.New(rand.NewPCG(seed, 0)))
		require.Equal(t, Load, a.Trigger)
		require.NotContains(t, a.Plan.Points, "write log")
		if a.Plan.Points["create snapshot"]+a.Plan.Points["rename snapshot"] != "" {
			armed++
		}
	}
	require.Greater(t, armed, 45)

	next := new(Coverage)
	next.Saw(Load, map[string]int{"write log": 5000, "create a": 10, "write a (new 1st)": 10, "create b": 2})
	next.Record(Attempt{Trigger: Load}, &Hit{Point: "create a", Mode: Names})
	require.Equal(t, map[string]Mode{"create b": Names},
		next.Choose([]Trigger{Lag, Load}, rand.New(rand.NewPCG(1, 0))).Plan.Points, "the second hit is on another file")

	c := new(Coverage)
	c.Saw(Load, map[string]int{"write log": 5000, "fsync log": 5000})
	require.Equal(t, Lag, c.Choose([]Trigger{Lag, Restart, Load}, rand.New(rand.NewPCG(1, 0))).Trigger)
}

// etcd sends a follower at most one snapshot in 30 s, so a search in order would reach the rename late.
func TestARenameIsHitInTwoWaysBeforeTheCallsThatPrecedeIt(t *testing.T) {
	const rename = "rename snap.tmp to snap"
	c, rng := new(Coverage), rand.New(rand.NewPCG(1, 0))
	c.Saw(Lag, map[string]int{"create snap.tmp": 1, "write snap.tmp": 1, "fsync snap.tmp": 1, rename: 2, "write log": 99})
	c.Record(Attempt{Trigger: Lag, Expected: []string{"create snap.tmp"}}, nil)
	for _, mode := range []Mode{Undone, Names} {
		a := c.Choose([]Trigger{Lag}, rng)
		require.Equal(t, map[string]Mode{rename: mode}, a.Plan.Points)
		require.Equal(t, a.Plan.Points, c.ChooseUrgent(Lag).Plan.Points)
		c.Record(a, &Hit{Point: rename, Mode: mode})
	}
	require.NotContains(t, c.Choose([]Trigger{Lag}, rng).Plan.Points, rename)
	require.Empty(t, c.ChooseUrgent(Lag).Plan.Points)
}
