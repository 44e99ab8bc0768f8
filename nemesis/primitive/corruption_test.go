package primitive_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
)

// Catches corruption of unused space, a node that stays corrupt, a node that reverts to its old files while the others
// still rely on its later writes, and one whose exit on those files would go unnoticed.
func TestDamagedFilesArePutBack(t *testing.T) {
	for _, name := range []string{"flip-bits", "truncate-file"} {
		for _, refuses := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				s := &faulttest.Disks{Cluster: fakecluster.New(3), Current: map[string]map[string][]byte{},
					Copies: map[string]map[string][]byte{}, Refuses: refuses}
				for _, id := range nemesis.IDs(s) {
					s.Current[id] = map[string][]byte{"log": faulttest.LogFile, "room": make([]byte, 100), "empty": nil}
				}
				fault := faulttest.Find(name)
				require.NoError(t, fault.Check(s))
				in, out := faulttest.Journaled(fault).Install(t.Context(), s, s, faulttest.Rand(3))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				node := out.Targets[0]
				require.Equal(t, "log", out.Damage.File)
				damaged := s.Current[node]["log"]
				require.NotEqual(t, faulttest.LogFile[:16], damaged[:min(16, len(damaged))])

				healed := in.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.Equal(t, refuses, healed.Damage.Came == "the node exited: checksum mismatch", healed.Damage.Came)
				require.Equal(t, faulttest.LogFile, s.Current[node]["log"])
				require.Empty(t, s.Excused)
				others := slices.DeleteFunc(slices.Clone(s.Killed), func(id string) bool { return id == node })
				if node == "n1" { // it was the leader
					require.Len(t, others, 2)
				} else {
					require.Equal(t, []string{"n1"}, others)
				}
				kills := len(s.Killed) - 1 // the install event has the first
				if refuses {
					kills-- // the node had exited by itself before its files were put back
				}
				require.Len(t, healed.Journal, kills, "each further kill has its own record")
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
			})
		}
	}
}

// slow is software whose nodes take a long time to replace a leader.
type slow struct{ cluster.Software }

func (slow) Traits() cluster.Traits { return cluster.Traits{Leader: true, Failover: time.Second} }

type slowShelves struct{ *faulttest.Disks }

func (slowShelves) Software() cluster.Software { return slow{} }

// Catches a leader that loses acknowledged writes to the fault and keeps leading, because a lock still names it.
func TestALeaderThatMayLeadAgainIsSpared(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s := slowShelves{&faulttest.Disks{Cluster: fakecluster.New(3), Current: map[string]map[string][]byte{},
				Copies: map[string]map[string][]byte{}}}
			for _, id := range nemesis.IDs(s) {
				s.Current[id] = map[string][]byte{"log": faulttest.LogFile}
			}
			in, out := faulttest.Find("flip-bits").Install(t.Context(), s, s, faulttest.Rand(seed))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			require.NotEqual(t, []string{"n1"}, out.Targets)
			require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		})
	}
}
