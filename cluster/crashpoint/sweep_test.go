package crashpoint

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The modeled program prints each of its 60 log lines in one recovery out of ten, so waiting for a particular one is
// usually in vain.
func TestALongSearchHitsPointsThatOccurByChance(t *testing.T) {
	for seed := range uint64(3) {
		rng, c := rand.New(rand.NewPCG(seed, 0)), new(Coverage)
		for range 130 {
			a := c.Choose([]Trigger{Restart, Load, Stop}, rng)
			points := []string{"write log", "fsync log"}
			for i := 0; i < 60 && a.Trigger == Restart; i++ {
				if rng.IntN(10) == 0 {
					points = append(points, fmt.Sprintf("log %c%c", 'a'+i/10, 'a'+i%10))
				}
			}
			var hit *Hit
			for _, point := range points {
				c.Saw(a.Trigger, map[string]int{point: 1})
				isNew := !slices.Contains(a.Plan.Known, point) && (a.Plan.NewLines || OpOf(point) != Log)
				if hit == nil && (a.Plan.Points[point] != "" || isNew) {
					hit = &Hit{Point: point, Mode: After}
				}
			}
			c.Record(a, hit)
		}
		require.LessOrEqual(t, len(c.Summary().NeverHit), 3, "seed %d", seed)
	}
}

func TestSweepsWaitForTheAimedAttempts(t *testing.T) {
	c := new(Coverage)
	c.Saw(Lag, map[string]int{"write log": 99, "fsync log": 99, "log elected": 1})
	for range sweepAfter {
		_, ok := c.ChooseSweep(Lag)
		require.False(t, ok)
		c.Record(Attempt{Trigger: Lag}, &Hit{Point: "write log", Mode: Torn})
	}
	a, ok := c.ChooseSweep(Lag)
	require.True(t, ok)
	require.Equal(t, map[string]Mode{"fsync log": After, "log elected": After}, a.Plan.Points)
	require.Equal(t, []string{"fsync log"}, a.Expected, "a point that comes by chance must not count as missed")
}

// The first lag of an etcd follower is too short for a snapshot, which must not end the search for one.
func TestSweepsTryALongLagAlthoughAShortOneReachedNothing(t *testing.T) {
	c, rng := new(Coverage), rand.New(rand.NewPCG(1, 0))
	c.Saw(Restart, map[string]int{"write log": 99})
	c.Record(Attempt{Trigger: Lag}, nil)
	for range sweepAfter {
		c.Record(Attempt{Trigger: Restart}, nil)
	}
	long := 0
	for range 20 {
		if a := c.Choose([]Trigger{Lag, Restart}, rng); a.Trigger == Lag && a.Long {
			long++
		}
	}
	require.Positive(t, long)
}
