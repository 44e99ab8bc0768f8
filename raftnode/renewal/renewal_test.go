package renewal

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/backup"
	"coup/raftnode/faultfs"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// disk is a node's store, in memory or in files.
type disk interface {
	store.Store
	Close() error
}

func state(t *testing.T, d disk) fsm.Table {
	if db, files := d.(store.Pebble); files {
		table, err := db.State()
		require.NoError(t, err)
		return table
	}
	return nil
}

// writes makes the only member of a cluster perform count writes. It returns their revisions and a backup.
func writes(t *testing.T, d disk, count int) (given []uint64, file []byte) {
	r, err := replica.New(replica.Config{ID: "n1", Voters: []raft.NodeID{"n1"}, Store: d,
		State: state(t, d), Bus: nobody{}})
	require.NoError(t, err)
	for ticks := 0; !r.Core().Leads() || r.Status().Applied < r.Core().LastIndex(); ticks++ {
		require.Less(t, ticks, 100)
		r.Tick()
		require.NoError(t, r.Process())
	}
	for i := range count {
		r.Propose(fsm.Command{Op: fsm.Write, Key: fmt.Sprint(i), Value: "v"}, func(done replica.Result, err error) {
			require.NoError(t, err)
			given = append(given, done.Revision)
		})
		require.NoError(t, r.Process())
	}
	require.Len(t, given, count)
	b, err := r.Backup()
	require.NoError(t, err)
	var out bytes.Buffer
	w, err := backup.NewWriter(&out, backup.Header{Base: b.Base, Node: "n1"})
	require.NoError(t, err)
	for done := false; !done; {
		var data []byte
		data, done, err = b.Next(1 << 10)
		require.NoError(t, err)
		if len(data) > 0 {
			require.NoError(t, w.Chunk(data))
		}
	}
	require.NoError(t, w.Close())
	require.NoError(t, b.Close())
	return given, out.Bytes()
}

func open(t *testing.T, random *rand.Rand) disk {
	if random.IntN(2) == 0 {
		return store.NewMemory()
	}
	db, err := store.OpenPebble("/data", faultfs.NewMemory(), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// Catches a revision, and therefore a fencing token, that is reused or decreases after any sequence of recoveries and
// restores.
func TestRevisionsOnlyRise(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 1))
		now, highest := time.UnixMilli(1_700_000_000_000), uint64(0)
		var backups [][]byte
		d := open(t, random)
		for life := range 8 {
			c := raft.Configuration{Voters: []raft.NodeID{"n1"}, Cluster: uint64(life + 1)}
			var made *Renewal
			var err error
			switch {
			case life == 0:
			case random.IntN(2) == 0:
				made, err = Recover(d, state(t, d), c, now)
			default:
				d = open(t, random)
				require.NoError(t, d.Bootstrap(raft.Base{Configuration: c}))
				made, err = New(FromBackup(bytes.NewReader(backups[random.IntN(len(backups))])), c, now)
				if err == nil {
					err = made.Install(d, 0)
				}
			}
			require.NoError(t, err)
			require.True(t, made == nil || made.Timed)
			given, file := writes(t, d, 1+random.IntN(20))
			for _, revision := range given {
				require.Greater(t, revision, highest, "seed %d, life %d", seed, life)
				highest = revision
			}
			backups = append(backups, file)
			now = now.Add(time.Duration(1+random.IntN(5000)) * time.Millisecond)
		}
	}
}

// A recovered state contains every entry of the log, even those that were neither applied nor committed.
func TestRecoveredStateIsWhole(t *testing.T) {
	d := store.NewMemory()
	given, _ := writes(t, d, 5)
	st, err := d.Load()
	require.NoError(t, err)
	e := raft.Entry{Index: st.Last + 1, Term: st.HardState.Term,
		Data: fsm.Command{Op: fsm.Write, Key: "late", Value: "v"}.Encode()}
	last, err := d.Entries(st.Last, st.Last+1, 0)
	require.NoError(t, err)
	e.Checksum = raft.NextChecksum(last[0].Checksum, e)
	require.NoError(t, d.Save(nil, []raft.Entry{e}))
	made, err := Recover(d, nil, raft.Configuration{Voters: []raft.NodeID{"n1"}, Cluster: 2}, time.Now())
	require.NoError(t, err)
	require.Equal(t, e.Index, made.From.Index)
	r, err := replica.New(replica.Config{ID: "n1", Store: d, Bus: nobody{}})
	require.NoError(t, err)
	for key, revision := range map[string]uint64{"0": given[0], "4": given[4], "late": e.Index} {
		got, err := r.Stale(key)
		require.NoError(t, err)
		require.Equal(t, revision, got.Revision, key)
	}
	require.Equal(t, uint64(2), r.Status().Configuration.Cluster)
}

// If the clock is too far behind to help, the new index is still beyond the log's own entries.
func TestClockThatIsBehind(t *testing.T) {
	index, timed := beyond(5, time.Unix(0, 0))
	require.False(t, timed)
	require.Equal(t, uint64(5+ahead), index)
	index, timed = beyond(index, time.Date(2254, 1, 1, 0, 0, 0, 0, time.UTC))
	require.True(t, timed)
	require.Less(t, index, uint64(1)<<53)
	_, err := Recover(store.NewMemory(), nil, raft.Configuration{}, time.Now())
	require.ErrorIs(t, err, ErrNothing)
}
