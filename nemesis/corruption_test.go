package nemesis

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
)

// shelves is a cluster whose nodes have in-memory disks.
type shelves struct {
	*fakecluster.Cluster
	files, copies map[string]map[string][]byte
	refuses       bool // a node exits when it finds corruption
	killed        []string
	mayEnd        string   // the node whose exit is expected
	excused       []string // the nodes that were started on intact files while their exit would still have been excused
}

func (s *shelves) Files(_ context.Context, node string) (map[string][]byte, error) {
	return maps.Clone(s.files[node]), nil
}

func (s *shelves) Sizes(_ context.Context, node string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for name, content := range s.files[node] {
		sizes[name] = int64(len(content))
	}
	return sizes, nil
}

func (s *shelves) File(_ context.Context, node, file string) ([]byte, error) {
	return slices.Clone(s.files[node][file]), nil
}

func (s *shelves) Overwrite(_ context.Context, node, file string, content []byte) error {
	s.files[node][file] = content
	return nil
}

func (s *shelves) SetBack(context.Context, string, map[string][]byte) error {
	return errors.ErrUnsupported
}

func (s *shelves) Copy(_ context.Context, node string) error {
	s.copies[node] = maps.Clone(s.files[node])
	return nil
}

func (s *shelves) PutBack(_ context.Context, node string) error {
	s.files[node] = s.copies[node]
	return nil
}

func (s *shelves) ExpectExit(node, words string) {
	if s.mayEnd = node; words == "" {
		s.mayEnd = ""
	}
}

func (*shelves) ExitLine(string) string { return "checksum mismatch" }

func (s *shelves) Kill(ctx context.Context, node string) error {
	s.Mu.Lock()
	s.killed = append(s.killed, node)
	s.Mu.Unlock()
	return s.Cluster.Kill(ctx, node)
}

func (s *shelves) Restart(ctx context.Context, node string) error {
	err := s.Cluster.Restart(ctx, node)
	whole := slices.Equal(s.files[node]["log"], log)
	if s.refuses && !whole {
		s.Set(node, "dead")()
	}
	if whole && node == s.mayEnd {
		s.excused = append(s.excused, node)
	}
	return err
}

// Ask implements Observer.
func (s *shelves) Ask(ctx context.Context, node string) (Standing, error) {
	if p, _ := s.Process(ctx, node); p.State != "running" {
		return Standing{}, errors.New("it is dead")
	}
	return Standing{Leader: "n1"}, nil
}

func (s *shelves) Leaders(context.Context) []string { return []string{"n1"} }

// log is a file that is mostly preallocated space.
var log = append([]byte("entries of a log"), make([]byte, 10_000)...)

// Catches corruption of unused space, a node that stays corrupt, a node that reverts to its old files while the others
// still rely on its later writes, and one whose exit on those files would go unnoticed.
func TestDamagedFilesArePutBack(t *testing.T) {
	for _, name := range []string{"flip-bits", "truncate-file"} {
		for _, refuses := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				s := &shelves{Cluster: fakecluster.New(3), files: map[string]map[string][]byte{},
					copies: map[string]map[string][]byte{}, refuses: refuses}
				for _, id := range IDs(s) {
					s.files[id] = map[string][]byte{"log": log, "room": make([]byte, 100), "empty": nil}
				}
				fault := named(name)
				require.NoError(t, fault.Check(s))
				in, out := fault.Install(t.Context(), s, s, seeded(3))
				require.Equal(t, ResultInstalled, out.Result, out.Reason)
				node := out.Targets[0]
				require.Equal(t, "log", out.Damage.File)
				damaged := s.files[node]["log"]
				require.NotEqual(t, log[:16], damaged[:min(16, len(damaged))])

				healed := in.Heal(t.Context())
				require.Equal(t, ResultHealed, healed.Result, healed.Reason)
				require.Equal(t, refuses, healed.Damage.Came == "the node exited: checksum mismatch", healed.Damage.Came)
				require.Equal(t, log, s.files[node]["log"])
				require.Empty(t, s.excused)
				others := slices.DeleteFunc(slices.Clone(s.killed), func(id string) bool { return id == node })
				if node == "n1" { // it was the leader
					require.Len(t, others, 2)
				} else {
					require.Equal(t, []string{"n1"}, others)
				}
				require.Equal(t, ResultHealed, in.Heal(t.Context()).Result, "healing twice")
			})
		}
	}
}

// slow is software whose nodes take a long time to replace a leader.
type slow struct{ cluster.Software }

func (slow) Traits() cluster.Traits { return cluster.Traits{Leader: true, Failover: time.Second} }

type slowShelves struct{ *shelves }

func (slowShelves) Software() cluster.Software { return slow{} }

// Catches a leader that loses acknowledged writes to the fault and keeps leading, because a lock still names it.
func TestALeaderThatMayLeadAgainIsSpared(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s := slowShelves{&shelves{Cluster: fakecluster.New(3), files: map[string]map[string][]byte{},
				copies: map[string]map[string][]byte{}}}
			for _, id := range IDs(s) {
				s.files[id] = map[string][]byte{"log": log}
			}
			in, out := named("flip-bits").Install(t.Context(), s, s, seeded(seed))
			require.Equal(t, ResultInstalled, out.Result, out.Reason)
			require.NotEqual(t, []string{"n1"}, out.Targets)
			require.Equal(t, ResultHealed, in.Heal(t.Context()).Result)
		})
	}
}
