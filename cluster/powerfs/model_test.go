//go:build linux

package powerfs

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/internal/testing/durability"
)

// modeled adapts a mounted disk to package durability.
type modeled struct {
	*mounted
	dir durability.Dir
}

func (m *modeled) Apply(op durability.Op) error {
	switch op.Kind {
	case durability.Syncfs:
		return unix.Setxattr(m.point, SyncAttribute, nil, 0)
	case durability.FailedFsync:
		m.Break(cluster.DiskFaults{SyncFails: true})
		defer m.Break(cluster.DiskFaults{})
		op.Kind = durability.Fsync
	case durability.Restart:
		for handle, file := range m.dir.Files {
			if file != nil {
				if err := m.Apply(durability.Op{Kind: durability.Close, Handle: handle}); err != nil {
					return err
				}
			}
		}
		return m.restart()
	}
	if err := m.dir.Apply(op); err != nil || op.Kind != durability.Close {
		return err
	}
	open := slices.DeleteFunc(slices.Clone(m.dir.Files[:]), func(f *os.File) bool { return f == nil })
	return m.awaitHandles(len(open))
}

func (m *modeled) PowerLoss(chance *rand.Rand) (durability.State, error) {
	if chance != nil {
		m.background(chance)
	}
	if err := m.powerLoss(chance, func() { _ = m.dir.Close() }); err != nil {
		return nil, err
	}
	return durability.ReadState(os.DirFS(m.backing))
}

// background sometimes lets the dirty data age until it is written back, or starts an fsync that the power loss tears.
func (m *modeled) background(chance *rand.Rand) {
	if chance.IntN(8) == 0 {
		m.ageBy(2 * m.rules.Data)
	} else if chance.IntN(4) == 0 {
		m.ageBy(2 * m.rules.Flush)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	dirty := slices.SortedFunc(maps.Keys(m.dirty), olderInode)
	if len(dirty) > 0 && chance.IntN(2) == 0 {
		m.torn = dirty[chance.IntN(len(dirty))].number
	}
}

// modeledRules returns the rules of a model, with nothing that depends on time unless the test lets it pass.
func modeledRules(rules durability.Rules) Rules {
	return Rules{POSIX: rules == durability.POSIX, XFS: rules == durability.XFS, Data: 4 * time.Hour, Flush: time.Hour}
}

// testModel checks that nothing guaranteed is lost, that a power loss without chance loses everything else, and that
// every permitted kind of outcome occurs.
func testModel(t *testing.T, rules durability.Rules) {
	if !withPrivateMounts(t) {
		return
	}
	dir := memoryDir(t)
	config := durability.Config{Rules: rules, Sequences: 400, Exact: true, Want: rules.Outcomes(),
		Skip: []durability.Kind{durability.WriteInFsync}, // FUSE makes the write wait
		New: func() (durability.FileSystem, error) {
			m, err := mountNew(dir, modeledRules(rules))
			if err != nil {
				return nil, err
			}
			return &modeled{m, durability.Dir{Path: m.point}}, nil
		}}
	stats, err := durability.Run(config)
	require.NoError(t, err)
	t.Logf("%+v", stats)

	// This sequence changes an inode after two appends, and loses only the second.
	config.Seed, config.Sequences, config.Want = 1615, 1, 0
	_, err = durability.Run(config)
	require.NoError(t, err)
}

func TestPowerLossFollowsTheExt4Model(t *testing.T) { testModel(t, durability.Ext4) }

func TestPowerLossFollowsTheXFSModel(t *testing.T) { testModel(t, durability.XFS) }

func TestPowerLossFollowsThePOSIXModel(t *testing.T) { testModel(t, durability.POSIX) }
