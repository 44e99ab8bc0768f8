package crashpoint

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANewBuildTriesNewClassesAndThenThoseHitLongestAgo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "coverage.json")
	old, err := OpenBuild(path, "monday")
	require.NoError(t, err)
	old.Saw(Load, map[string]int{"create a": 9, "create b": 9, "create c": 9, "create skipped": 9})
	old.Saw(Stop, map[string]int{"create removed": 1})
	for _, point := range []string{"create b", "create c", "create a"} {
		old.Record(Attempt{Trigger: Load}, &Hit{Point: point, Mode: Names})
	}
	require.NoError(t, old.Save())

	c, err := OpenBuild(path, "tuesday")
	require.NoError(t, err)
	require.Zero(t, c.Summary())
	c.Saw(Load, map[string]int{"create a": 9, "create b": 9, "create c": 9, "create skipped": 9, "log added": 9})
	s := c.Summary()
	require.Equal(t, []string{"create a", "create b", "create c", "create skipped", "log added"}, s.NeverHit)
	require.Equal(t, s.NeverHit, s.Seen)
	require.Equal(t, []string{"create a", "create b", "create c"}, s.HitInOtherBuilds)
	require.Equal(t, Later, c.Next("create a").Mode, "the variants continue")
	for _, point := range []string{"log added", "create skipped", "create b", "create c", "create a"} {
		a := c.aimAt(Load)
		require.Equal(t, point, a.Expected[0])
		c.Record(a, &Hit{Point: point, Mode: After})
	}
	require.NoError(t, c.Save())

	old, err = OpenBuild(path, "monday")
	require.NoError(t, err)
	require.Equal(t, []string{"create removed", "create skipped"}, old.Summary().NeverHit)
}

func TestOldBuildsAreForgotten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "coverage.json")
	for n := range maxBuilds + 3 {
		c, err := OpenBuild(path, fmt.Sprint(n))
		require.NoError(t, err)
		c.Saw(Load, map[string]int{"log always": 1, "log " + word(n): 1})
		require.NoError(t, c.Save())
	}
	stored, err := readRecord(path, "")
	require.NoError(t, err)
	require.Len(t, stored.Builds, maxBuilds)
	require.Len(t, stored.Classes, 1+maxBuilds)
	require.Len(t, stored.Classes["log always"].Builds, maxBuilds)
}

// The file was written by a search of the benchmark's node with coup 68a2bfc4.
func TestAFileOfVersion1IsMigrated(t *testing.T) {
	text, err := os.ReadFile("testdata/coverage-1.json")
	require.NoError(t, err)
	for _, mark := range []string{"", "\ufeff"} {
		path := filepath.Join(t.TempDir(), "coverage.json")
		require.NoError(t, os.WriteFile(path, append([]byte(mark), text...), 0o644))
		for range 2 { // the second time it has the current version
			c, err := OpenBuild(path, "build")
			require.NoError(t, err)
			s := c.Summary()
			require.Len(t, s.Seen, 27)
			require.Len(t, s.NeverHit, 23)
			require.Equal(t, 0, c.uses(Load))
			require.NoError(t, c.Save())
		}
	}
}

// The workers of a run save after every crash point. Catches a save that overwrites the counts of another.
func TestConcurrentSavesLoseNoCounts(t *testing.T) {
	const workers, saves = 4, 10
	path := filepath.Join(t.TempDir(), "coverage", "system.json")
	var running sync.WaitGroup
	for range workers {
		c, err := OpenBuild(path, "")
		require.NoError(t, err)
		running.Go(func() {
			for range saves {
				c.Saw(Load, map[string]int{"mkdir a": 1})
				if err := c.Save(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	c, err := OpenBuild(path, "")
	require.NoError(t, err)
	require.Equal(t, workers*saves, c.total.Classes["mkdir a"].seen())
}
