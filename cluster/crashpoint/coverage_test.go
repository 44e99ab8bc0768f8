package crashpoint

import (
	"fmt"
	"math"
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
		c, err := OpenBuild(path, "")
		require.NoError(t, err)
		runs = append(runs, c)
	}
	for i, point := range []string{"mkdir a", "mkdir b"} {
		runs[i].Saw(Load, map[string]int{point: 1, "mkdir c": 1})
		runs[i].Record(Attempt{Trigger: Load}, &Hit{Point: point, Mode: Names})
		require.NoError(t, runs[i].Save())
		require.NoError(t, runs[i].Save())
	}
	next, err := OpenBuild(path, "")
	require.NoError(t, err)
	require.Equal(t, Summary{Seen: []string{"mkdir a", "mkdir b", "mkdir c"}, NeverHit: []string{"mkdir c"}},
		next.Summary())
	require.Equal(t, 2, next.total.Classes["mkdir c"].seen())
	require.Equal(t, []string{"mkdir c"}, next.aimAt(Load).Expected)
	require.NotEqual(t, next.Next("mkdir c"), next.Next("mkdir a"), "a second hit uses another mode")
}

// aimAt returns an aimed attempt with a trigger.
func (c *Coverage) aimAt(t Trigger) Attempt {
	values := map[string]float64{}
	for class := range c.total.Classes {
		values[class] = c.value(class)
	}
	return c.aim(t, values, rand.New(rand.NewPCG(1, 0)))
}

func TestADamagedFileIsSetAside(t *testing.T) {
	for _, text := range []string{"", `{"version":1,"poi`, "null", `{"version":4}`, `{"version":1,"points":{"x y":{}}}`,
		`{"version":1,"points":{"mkdir a":{"hits":{"after":-1}}}}`} {
		path := filepath.Join(t.TempDir(), "coverage.json")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		c, err := OpenBuild(path, "")
		require.ErrorContains(t, err, path, text)
		aside, _ := filepath.Glob(path + ".damaged-*")
		require.Len(t, aside, 1)
		require.ErrorContains(t, err, filepath.Base(aside[0]))
		kept, err := os.ReadFile(aside[0])
		require.NoError(t, err)
		require.Equal(t, text, string(kept))
		c.Saw(Load, map[string]int{"mkdir b": 1})
		require.NoError(t, c.Save())
		c, err = OpenBuild(path, "")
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

func TestTheSearchStartsWithTheRenamesOfTheWorkload(t *testing.T) {
	triggers, rng := []Trigger{Lag, Restart, Load}, rand.New(rand.NewPCG(1, 0))
	c := new(Coverage)
	c.Saw(Load, map[string]int{"write log": 5000, "create snapshot": 10})
	require.Equal(t, Lag, c.Choose(triggers, rng).Trigger, "an unused trigger precedes other calls")
	require.Equal(t, []string{"create snapshot"}, c.aimAt(Load).Expected)

	c.Saw(Load, map[string]int{"rename snapshot": 10})
	for range 2 {
		a := c.Choose(triggers, rng)
		require.Equal(t, Load, a.Trigger)
		require.Equal(t, map[string]Mode{"rename snapshot": Undone}, a.Plan.Points)
		c.Record(a, nil)
	}
	require.Equal(t, Lag, c.Choose(triggers, rng).Trigger, "it was awaited in vain")
}

// Choose and ChooseUrgent rely on the order of the kinds, however common a class is.
func TestTheValuesOfKindsDoNotOverlap(t *testing.T) {
	least := math.Pow(commonFactor, maxDoublings)
	require.Greater(t, least*newFactor*logValue, float64(renameValue))
	require.Greater(t, least*renameValue/renameVariants, 1.0)
	require.Greater(t, least, logValue)
	require.Greater(t, least*logValue, repeatValue)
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
