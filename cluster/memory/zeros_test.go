package memory

import (
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	disks "coup/cluster/disk"
)

func TestAnUnsyncedReplacementNeedsALaterCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDisk()
		d.flushTime = disks.FlushTime
		write(t, d, "state", "old", true)
		write(t, d, "new", "new", false)
		require.NoError(t, d.Rename("new", "state"))
		syncPath(t, d, ".")
		time.Sleep(disks.FlushTime)
		left, lost := d.AfterPowerLoss(nil)
		require.Equal(t, "\x00\x00\x00", string(left.files()["state"]))
		require.Equal(t, cluster.FileZeroed, lost.Files[0].Outcome)
		syncPath(t, d, ".")
		left, _ = d.AfterPowerLoss(nil)
		require.Equal(t, "new", string(left.files()["state"]))
	})
}

// Catches an append within a page that is cut short or partly zeroed, and zeros that need neither a commit nor a torn
// fsync.
func TestASmallAppendIsKeptLostOrZeroed(t *testing.T) {
	text, zeros := strings.Repeat("n", 2000), strings.Repeat("\x00", 2000)
	for _, c := range []struct {
		rules     rules
		when      outage
		committed bool
		want      []string
	}{
		{ext4, atAnyTime, false, []string{"", text}},
		{ext4, atAnyTime, true, []string{zeros, text}},
		{ext4, duringSync, false, []string{"", zeros, text}},
		{xfs, duringSync, true, []string{"", text}},
	} {
		d := newDisk(c.rules, disks.NewFaults())
		write(t, d, "log", "old", true)
		log, err := d.OpenFile("log", os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		_, err = io.WriteString(log, text)
		require.NoError(t, err)
		if d.outage = c.when; c.committed {
			write(t, d, "other", "x", true)
		}
		seen := map[string]bool{}
		for seed := range uint64(60) {
			left, _ := d.AfterPowerLoss(rand.New(rand.NewPCG(seed, 0)))
			seen[strings.TrimPrefix(string(left.files()["log"]), "old")] = true
		}
		require.Len(t, seen, len(c.want))
		require.Subset(t, seen, c.want)
	}
}
