package crashpoint

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// word returns a different word of four letters for each number.
func word(n int) string {
	const letters = "ghjklmnpqrstvwxz"
	return string([]byte{letters[n>>12&15], letters[n>>8&15], letters[n>>4&15], letters[n&15]})
}

func points(format string, count int) map[string]int {
	seen := map[string]int{}
	for n := range count {
		seen[fmt.Sprintf(format, word(n))] = 1
	}
	return seen
}

func TestGeneratedNamesFormOneClass(t *testing.T) {
	for format, class := range map[string]string{
		"fsync db/%s.ibd (old 1st)":              "fsync db/*.ibd (old 1st)",
		"rename sys/%[1]s.frm_ to sys/%[1]s.frm": "rename sys/*.frm_ to sys/*.frm",
		"create %[1]s/%[1]s.db":                  "create */*.db",
		"write queues/%s/journal.jif":            "write queues/*/journal.jif",
		"mkdir %s":                               "mkdir *",
	} {
		c := new(Coverage)
		c.Saw(Load, points(format, maxNamesWithExtension))
		require.Len(t, c.Summary().Seen, maxNamesWithExtension, "a few names have their own roles")
		first := fmt.Sprintf(format, word(0))
		c.RecordHit(&Hit{Point: first, Mode: Names})
		c.Saw(Load, points(format, 100))
		c.Saw(Load, map[string]int{"fsync db/log (old 1st)": 1})
		s := c.Summary()
		require.ElementsMatch(t, []string{class, "fsync db/log (old 1st)"}, s.SeenNow)
		require.Equal(t, []string{class}, s.HitNow)
		require.Equal(t, class, c.ClassOf(fmt.Sprintf(format, word(999))))
		require.True(t, Match(class, first), "a class must be usable as a pattern")
	}
}

func TestAClassIsArmedAndKnownAsAWhole(t *testing.T) {
	plan := Plan{Points: map[string]Mode{"unlink *.ibd": After}, New: true, Known: []string{"create *.ibd", "unlink *.ibd"}}
	withNode(t, plan, func(t *testing.T, n *testNode) {
		n.proceeds(Create, "orders.ibd")
		n.proceeds(Create, "items.ibd")
		n.proceeds(Unlink, "orders.ibd")
		n.start(Unlink, "items.ibd")
		require.Equal(t, "unlink orders.ibd", n.await(0).Point, "a replay must repeat the exact point")
		require.Equal(t, map[string]int{"create *.ibd": 2, "unlink *.ibd": 1}, n.Do(t.Context(), Request{Arm: &Plan{}}).Seen)
		n.powerOff()
	})
}

func TestTheLimitIsReportedAndKeepsTheRecovery(t *testing.T) {
	var w Watcher
	w.Do(t.Context(), Request{Arm: &Plan{}})
	for point := range points("log %s", MaxClasses+7) { // log lines form no classes
		w.count(point)
	}
	w.Starting("")
	w.count("log recovered")
	report := w.Do(t.Context(), Request{Arm: &Plan{}})
	require.Equal(t, 7, report.Dropped)
	require.Contains(t, report.Seen, "log recovered")

	c := new(Coverage)
	delete(report.Seen, "log recovered")
	c.Collect(Load, report)
	c.Saw(Restart, map[string]int{"write zzz (old 1st)": 1})
	s := c.Summary()
	require.Len(t, s.Seen, MaxClasses)
	require.Contains(t, s.Seen, "write zzz (old 1st)")
	require.Equal(t, 8, s.Dropped)
}

func TestCallsInADirectoryThatRecoveryDeletesDoNotCount(t *testing.T) {
	w, c := Watcher{SeesReads: true}, new(Coverage)
	call := func(op Op, path, to string) { w.Call(t.Context(), Call{Op: op, Path: path, To: to}, nil) }
	w.Do(t.Context(), Request{Arm: &Plan{}})
	w.Starting("")
	for _, dir := range []string{"new", "snap", "tmp"} {
		call(Mkdir, dir, "")
		call(Create, dir+"/a", "")
		w.Opened(dir + "/a") // by the process that wrote it
	}
	call(Rename, "new/a", "new/b")
	call(Rename, "new/b", "b")
	call(Rmdir, "tmp", "")
	w.Starting("")
	w.Opened("snap/a")
	call(Rmdir, "new", "")
	call(Rmdir, "snap", "")
	c.Collect(Restart, w.Do(t.Context(), Request{Arm: &Plan{}}))
	s := c.Summary()
	require.Equal(t, []string{"create new/a", "rename new/a to new/b"}, s.Discarded)
	require.Subset(t, s.NeverHit, []string{"create snap/a", "create tmp/a", "rename new/b to b", "mkdir new"})
	require.Equal(t, []string{"rename new/b to b"}, c.Choose([]Trigger{Restart}, rand.New(rand.NewPCG(1, 0))).Expected)

	c.Collect(Restart, Report{Directories: map[string]bool{"new": true}})
	c.Collect(Restart, Report{Directories: map[string]bool{"new": false}})
	require.Empty(t, c.Summary().Discarded, "one recovery has read it")
}

func TestARecoveryUsesADirectoryIfItTakesOrLooksForAFile(t *testing.T) {
	w := Watcher{SeesReads: true}
	w.Do(t.Context(), Request{Arm: &Plan{}})
	w.Starting("")
	for _, c := range []Call{{Op: Rename, Path: "merge/data", To: "log"}, {Op: Rmdir, Path: "merge"},
		{Op: Rmdir, Path: "tmp"}, {Op: Mkdir, Path: "tmp"}} {
		w.Call(t.Context(), c, nil)
	}
	w.Missed("tmp/marker") // that is another directory by now
	w.Missed("staged/marker")
	require.Equal(t, map[string]bool{"merge": true, "tmp": false, "staged": true},
		w.Do(t.Context(), Request{Arm: &Plan{}}).Directories)
}
