package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// fileCluster is an electorate with disks and binaries. A file's name determines the effect of corrupting it: see
// examineShelf.
type fileCluster struct {
	*memberCluster
	files    map[string]map[string][]byte
	words    sync.Mutex // guards expected and said
	expected map[string]string
	reported map[string]string
	binary   map[string]string
	broken   map[string]bool // nodes whose reads fail
	began    time.Time

	credulous bool   // nodes start even on corrupted files
	mute      bool   // nodes do not log why they exit
	idle      bool   // nothing is written
	role      string // of a removed node
	phase     api.Phase
	recall    func(node, value string) (string, bool) // the cached value of a node whose reads fail
	oneWay    bool                                    // the first binary cannot read another's data
	original  string
}

func newFileCluster(t *testing.T, nodes int, executor ...string) *fileCluster {
	s := &fileCluster{
		memberCluster: elect(t, nodes, executor...), files: map[string]map[string][]byte{}, expected: map[string]string{},
		reported: map[string]string{},
		binary:   map[string]string{}, broken: map[string]bool{}, began: time.Now(), phase: api.PhaseRemoved,
	}
	for _, id := range nemesis.IDs(s) {
		s.files[id] = map[string][]byte{
			"000004.sst": slices.Clone(shelfLog), "000005.log": bytes.Repeat([]byte("state"), 20),
			"000006.sst": bytes.Repeat([]byte("waste"), 20), "MANIFEST-000001": bytes.Repeat([]byte("vote"), 20),
			"OPTIONS":    []byte("o"),
			"000007.log": {},
		}
	}
	connect = func([]cluster.Node) (operator, error) { return counter{s}, nil }
	was := examine
	examine = s.examineShelf
	t.Cleanup(func() { examine = was })
	return s
}

// examineShelf finds damage to the log in 000004.sst, damage to the state in 000005.log, and none
// in 000006.sst. If MANIFEST-000001 differs, the files are an older copy.
func (s *fileCluster) examineShelf(files map[string][]byte) (x store.Examination, err error) {
	corrupt := func(what string) error { return &store.CorruptionError{What: what} }
	entries, sound := bytes.CutPrefix(files["000004.sst"], shelfLog)
	if !sound || bytes.IndexFunc(entries, func(r rune) bool { return r > '9' || r < '.' }) >= 0 {
		return store.Examination{Damage: corrupt("the log")}, nil
	}
	if !bytes.Equal(files["000005.log"], bytes.Repeat([]byte("state"), 20)) {
		return store.Examination{Latent: corrupt("the state")}, nil
	}
	return store.Examination{Digest: primitive.DigestOf(append(slices.Clone(files["000004.sst"]), files["MANIFEST-000001"]...))}, nil
}

// shelfLog begins each log. The numbers of its entries follow.
var shelfLog = bytes.Repeat([]byte("log of all"), 30)

func (s *fileCluster) entries() uint64 {
	if s.idle {
		return 0
	}
	return uint64(time.Since(s.began) / (10 * time.Millisecond))
}

func (s *fileCluster) Kill(ctx context.Context, node string) error {
	if s.Processes[node].State == "running" && !s.idle && !slices.Contains(s.Pretends, "kill") {
		s.files[node]["000004.sst"] = append(s.files[node]["000004.sst"], fmt.Sprintf("%d.", s.entries())...)
	}
	return s.memberCluster.Kill(ctx, node)
}

func (s *fileCluster) Stop(ctx context.Context, node string) error {
	s.files[node]["000004.sst"] = append(s.files[node]["000004.sst"], fmt.Sprintf("%d.", s.entries())...)
	return s.memberCluster.Stop(ctx, node)
}

func (s *fileCluster) Restart(ctx context.Context, node string) error {
	if err := s.memberCluster.Restart(ctx, node); err != nil {
		return err
	}
	s.broken[node] = false
	found, _ := s.examineShelf(s.files[node])
	if found.Damage != nil && !s.credulous {
		s.end(node, "store: corruption in "+found.Damage.Error())
	}
	if s.oneWay && s.binary[node] == "" && string(s.files[node]["OPTIONS"]) == "new" {
		s.end(node, "store: /data has format \"3\"")
	}
	if s.binary[node] != "" {
		s.files[node]["OPTIONS"] = []byte("new")
	}
	return nil
}

func (s *fileCluster) end(node, words string) {
	s.Set(node, "dead")()
	s.words.Lock()
	defer s.words.Unlock()
	if !s.mute && s.expected[node] != "" {
		s.reported[node] = words
	}
}

func (s *fileCluster) Remove(ctx context.Context, node string, wipe bool) error {
	err := s.memberCluster.Remove(ctx, node, wipe)
	if err == nil && wipe {
		s.files[node] = map[string][]byte{"000004.sst": slices.Clone(shelfLog),
			"000005.log": bytes.Repeat([]byte("state"), 20)}
	}
	return err
}

func (s *fileCluster) Files(_ context.Context, node string) (map[string][]byte, error) {
	require.Equal(s.t, "dead", s.Processes[node].State)
	return maps.Clone(s.files[node]), nil
}

func (s *fileCluster) Overwrite(_ context.Context, node, file string, content []byte) error {
	require.Equal(s.t, "dead", s.Processes[node].State)
	require.Contains(s.t, s.files[node], file)
	return s.Do("overwrite", func() { s.files[node][file] = content })
}

// SetBack fails the test if a member's files are replaced.
func (s *fileCluster) SetBack(_ context.Context, node string, files map[string][]byte) error {
	return s.Do("set back", func() {
		require.Equal(s.t, "dead", s.Processes[node].State)
		require.False(s.t, s.config.Contains(raft.NodeID(node)), "%s is a member, and is set back", node)
		s.files[node] = maps.Clone(files)
	})
}

func (s *fileCluster) ExpectExit(node, words string) {
	s.words.Lock()
	defer s.words.Unlock()
	s.expected[node], s.reported[node] = words, ""
}

func (s *fileCluster) ExitLine(node string) string {
	s.words.Lock()
	defer s.words.Unlock()
	return s.reported[node]
}

func (s *fileCluster) Switch(_ context.Context, node, binary string) error {
	require.Equal(s.t, "dead", s.Processes[node].State)
	return s.Do("switch", func() { s.binary[node] = binary })
}

func (s *fileCluster) Runs(_ context.Context, node string) (string, error) {
	if s.binary[node] == "" {
		return fileDigest(s.original)
	}
	return fileDigest(s.binary[node])
}

func (s *fileCluster) Original() string { return "" }

func (s *fileCluster) Switched(node string) bool { return s.binary[node] != "" }

func (*fileCluster) Breakable() error { return nil }
func (s *fileCluster) BreakDisk(_ context.Context, node string, f cluster.DiskFaults) (cluster.Failpoints, error) {
	return cluster.Failpoints{}, s.Do("break", func() { s.broken[node] = f.ReadFails })
}
func (*fileCluster) BreakClock(context.Context, string, cluster.ClockFaults) (r cluster.Failpoints, err error) {
	return r, nil
}
func (*fileCluster) BreakMessages(context.Context, string, cluster.MessageFaults) (r cluster.Failpoints, err error) {
	return r, nil
}
func (s *fileCluster) Failpoints(_ context.Context, node string) (r cluster.Failpoints, err error) {
	r.Disk.Faults.ReadFails = s.broken[node]
	return r, nil
}

// counter is the operator's connection to a shelf.
type counter struct{ *fileCluster }

func (c counter) Close() {}

func (c counter) Status(ctx context.Context, node string) (api.Status, error) {
	st, err := c.memberCluster.Status(ctx, node)
	st.Version, st.LastIndex = "v of "+filepath.Base(c.binary[node]), c.entries()
	if err == nil && !c.config.Contains(raft.NodeID(node)) && c.Processes[node].State == "running" {
		st.Phase, st.Role = c.fileCluster.phase, c.fileCluster.role
	}
	return st, err
}

func (c counter) TakeSnapshot(_ context.Context, node string) (a api.SnapshotAnswer, err error) {
	if found, _ := c.examineShelf(c.files[node]); found.Latent != nil && !c.credulous {
		c.end(node, "store: corruption in "+found.Latent.Error())
		return a, errors.New("it has ended")
	}
	return a, nil
}

func (c counter) Write(_ context.Context, node, key, value string) (client.Result, error) {
	for _, files := range c.files {
		files["key "+key] = []byte(value)
	}
	return client.Result{}, c.answering(node)
}

func (c counter) Stale(_ context.Context, node, key string) (client.Result, error) {
	value := string(c.files[node]["key "+key])
	if !c.broken[node] {
		return client.Result{Value: value}, nil
	}
	if c.recall != nil {
		if got, kept := c.recall(node, value); kept {
			return client.Result{Value: got}, nil
		}
	}
	c.end(node, "injected: read of 000004.sst")
	return client.Result{}, errors.New("it has ended")
}

// Catches corruption that changes nothing or that no node could detect, a node that is not replaced, and one that is
// replaced while it is a member.
func TestDamageAtRestIsProvenAndHealed(t *testing.T) {
	kinds := map[string]int{}
	for _, fault := range []nemesis.Fault{named("flip-bits"), named("truncate-file")} {
		for seed := range uint64(24) {
			synctest.Test(t, func(t *testing.T) {
				s := newFileCluster(t, []int{3, 5}[seed%2])
				nodes := len(s.Nodes())
				require.NoError(t, fault.Check(s))
				in, out := fault.Install(t.Context(), s, leaders{"n2"}, random(seed))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				require.Empty(t, out.Breach)
				require.NotEqual(t, out.Damage.Before, out.Damage.After)
				require.NotEqual(t, "OPTIONS", out.Damage.File)
				require.NotEqual(t, "MANIFEST-000001", out.Damage.File, "nobody could notice")
				require.Contains(t, out.Damage.Came, "corruption in")
				require.Equal(t, "dead", s.Processes[out.Targets[0]].State)
				require.Equal(t, nodes, len(s.voters()), "it is a member still")
				kinds[out.Damage.File]++
				cancelled, cancel := context.WithCancel(t.Context())
				cancel()
				healed := in.Heal(cancelled)
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.Equal(t, out.Targets, s.wipes)
				require.Empty(t, s.expected[out.Targets[0]], "from now on a death is one that nobody asked for")
				s.requireAsBefore(t, nodes)
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
			})
		}
	}
	require.Len(t, kinds, 2, "of the log and of the state: %v", kinds)
}

// Catches corruption that was not applied, a node that starts on corrupted files, one that exits for another reason,
// and a disk that was not replaced.
func TestIneffectiveCorruptionIsDetected(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*fileCluster)
		install nemesis.Result
		reason  string
		breach  string
		heal    nemesis.Result
	}{
		{"nothing was damaged", func(s *fileCluster) { s.Pretends = []string{"overwrite"} },
			nemesis.ResultIndeterminate,
			"does not hold the written files", "", nemesis.ResultHealed},
		{"it could not be damaged", func(s *fileCluster) { s.Fails = []string{"overwrite"} }, nemesis.ResultIndeterminate,
			"overwrite failed", "", nemesis.ResultHealed},
		{"it begins", func(s *fileCluster) { s.credulous = true }, nemesis.ResultInstalled, "", "must refuse to start", nemesis.ResultHealed},
		{"it ends by something else", func(s *fileCluster) { s.mute = true }, nemesis.ResultIndeterminate, "without reporting corruption",
			"", nemesis.ResultHealed},
		{"its disk was never emptied", func(s *fileCluster) { s.Fails = []string{"remove"} }, nemesis.ResultInstalled,
			"", "", nemesis.ResultNotHealed},
		{"it was never killed", func(s *fileCluster) { s.Pretends = []string{"kill"} }, nemesis.ResultIndeterminate,
			"should be dead", "", nemesis.ResultNotHealed},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFileCluster(t, 5)
				for id := range s.files {
					delete(s.files[id], "000005.log")
				}
				was := examine
				defer func() { examine = was }()
				examine = func(files map[string][]byte) (store.Examination, error) {
					files = maps.Clone(files)
					files["000005.log"] = bytes.Repeat([]byte("state"), 20)
					return s.examineShelf(files)
				}
				c.change(s)
				in, out := named("flip-bits").Install(t.Context(), s, leaders{"n2"}, random(3))
				require.Equal(t, c.install, out.Result, out.Reason)
				require.Contains(t, out.Reason, c.reason)
				require.Contains(t, out.Breach, c.breach)
				require.Equal(t, c.breach != "", out.Breach != "")
				healed := in.Heal(t.Context())
				require.Equal(t, c.heal, healed.Result, healed.Reason)
			})
		})
	}
}

// Catches a disk copy that is given to a member or is not older, and a restored node that does not stay silent.
func TestOldCopy(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*fileCluster)
		install nemesis.Result
		reason  string
		breach  string
		heal    nemesis.Result
	}{
		{"a node that knows", func(*fileCluster) {}, nemesis.ResultInstalled, "", "", nemesis.ResultHealed},
		{"nothing was written since", func(s *fileCluster) { s.idle = true }, nemesis.ResultIndeterminate, "the log has not grown", "",
			nemesis.ResultHealed},
		{"it was never set back", func(s *fileCluster) { s.Pretends = []string{"set back"} },
			nemesis.ResultIndeterminate,
			"does not hold the written files", "", nemesis.ResultHealed},
		{"it takes itself for a member", func(s *fileCluster) { s.phase = api.PhaseMember }, nemesis.ResultIndeterminate,
			"does not know yet", "", nemesis.ResultHealed},
		{"it leads", func(s *fileCluster) { s.role = "leader" }, nemesis.ResultInstalled, "", "leads term", nemesis.ResultHealed},
		{"the order is not carried out", func(s *fileCluster) { s.executor = []string{"lies"} }, nemesis.ResultIndeterminate,
			"membership is not linearizable", "", nemesis.ResultHealed},
		{"it is not started again", func(s *fileCluster) { s.Fails = []string{"restart"} }, nemesis.ResultIndeterminate,
			"restart failed", "", nemesis.ResultNotHealed},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(4) {
				synctest.Test(t, func(t *testing.T) {
					s := newFileCluster(t, 5)
					c.change(s)
					in, out := named("old-copy").Install(t.Context(), s, leaders{"n2"}, random(seed))
					require.Equal(t, c.install, out.Result, out.Reason)
					require.Contains(t, out.Reason, c.reason)
					require.Equal(t, c.breach != "", out.Breach != "")
					require.Contains(t, out.Breach, c.breach)
					if c.install == nemesis.ResultInstalled {
						require.NotEqual(t, out.Damage.Before, out.Damage.After)
						require.Len(t, s.voters(), 4)
						require.Empty(t, s.wipes)
					}
					healed := in.Heal(t.Context())
					require.Equal(t, c.heal, healed.Result, healed.Reason)
					if c.heal == nemesis.ResultHealed {
						s.requireAsBefore(t, 5)
					}
				})
			}
		})
	}
}

// Catches a node that is killed only once, or never while it starts, a process that was not
// replaced, and a node that stays dead.
func TestKillStarting(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s := newFileCluster(t, 5)
			in, out := named("kill-starting").Install(t.Context(), s, asking{leaders{"n2"}, counter{s}}, random(seed))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			r := in.(nemesis.Periodic)
			for range 5 {
				for _, state := range []string{"running", "dead"} {
					require.Positive(t, r.Rest())
					require.LessOrEqual(t, r.Rest(), 300*time.Millisecond)
					time.Sleep(r.Rest())
					r.Act(t.Context())
					require.Equal(t, state, s.Processes[out.Targets[0]].State)
				}
			}
			healed := in.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Empty(t, healed.Reason)
			require.Equal(t, 7, healed.Crashes)
			require.Len(t, healed.Parts, 7)
			for i, kill := range healed.Parts[1:] {
				require.Equal(t, "dead", kill.Install.Processes[out.Targets[0]].State)
				require.Greater(t, kill.Install.Start, healed.Parts[i].Heal.End, "each kill has its own times")
			}
			require.Equal(t, 5+7, s.PIDs, "each crash is counted, and followed by a start")
			require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
		})
	}
	for lie, heal := range map[string]nemesis.Result{"kill": nemesis.ResultNotHealed, "restart": nemesis.ResultNotHealed} {
		synctest.Test(t, func(t *testing.T) {
			s := newFileCluster(t, 3)
			s.Pretends = []string{lie}
			in, out := named("kill-starting").Install(t.Context(), s, asking{leaders{"n2"}, counter{s}}, random(1))
			require.Equal(t, nemesis.ResultIndeterminate, out.Result)
			require.Negative(t, in.(nemesis.Periodic).Rest())
			require.Equal(t, heal, in.Heal(t.Context()).Result)
		})
	}
}

// lossyCluster loses one appended byte more with each kill, and from some kill on only pretends to restart a node.
type lossyCluster struct {
	*fileCluster
	kills, honestKills int
}

func (c *lossyCluster) Kill(ctx context.Context, node string) error {
	c.kills++
	return c.fileCluster.Kill(ctx, node)
}

func (c *lossyCluster) Restart(ctx context.Context, node string) error {
	if c.kills > c.honestKills {
		return nil
	}
	return c.fileCluster.Restart(ctx, node)
}

func (c *lossyCluster) Process(ctx context.Context, node string) (cluster.ProcessState, error) {
	state, err := c.fileCluster.Process(ctx, node)
	if state.State == "dead" {
		state.Lost = &cluster.LostData{Appended: int64(c.kills)}
	}
	return state, err
}

func TestKillStartingRecordsAllLossesAndAFailedRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &lossyCluster{fileCluster: newFileCluster(t, 3), honestKills: 1}
		in, out := named("kill-starting").Install(t.Context(), c, asking{leaders{"n2"}, counter{c.fileCluster}}, random(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		require.EqualValues(t, 1+2, out.Processes[out.Targets[0]].Lost.Appended)

		in.(nemesis.Periodic).Act(t.Context())
		require.Negative(t, in.(nemesis.Periodic).Rest())
		c.honestKills = c.kills
		healed := in.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Contains(t, healed.StepError(), "did not start")
		require.EqualValues(t, 1, healed.Parts[0].Install.Processes[out.Targets[0]].Lost.Appended)
	})
}

// followsNobody is a cluster in which no node knows a leader.
type followsNobody struct{ counter }

func (c followsNobody) Status(ctx context.Context, node string) (api.Status, error) {
	status, err := c.counter.Status(ctx, node)
	status.Leader = ""
	return status, err
}

func TestKillStartingIsNotHealedUntilTheNodeHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFileCluster(t, 3)
		view := asking{leaders{"n2"}, followsNobody{counter{s}}}
		in, out := named("kill-starting").Install(t.Context(), s, view, random(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		healed := in.Heal(t.Context())
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Contains(t, healed.Reason, `its leader is ""`)
	})
}

// Catches a fail-read fault that is not proven, because the node responded from memory or was never broken, and a wrong
// response.
func TestFailRead(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*fileCluster)
		install nemesis.Result
		reason  string
		breach  string
	}{
		{"it ends", func(*fileCluster) {}, nemesis.ResultInstalled, "", ""},
		{"it has one in memory", func(s *fileCluster) {
			asked := 0
			s.recall = func(_, value string) (string, bool) { asked++; return value, asked < 3*bulkKeys }
		}, nemesis.ResultInstalled, "", ""},
		{"it has all in memory", func(s *fileCluster) { s.recall = func(_, value string) (string, bool) { return value, true } },
			nemesis.ResultIndeterminate, "served every read from memory", ""},
		{"it makes something up", func(s *fileCluster) { s.recall = func(string, string) (string, bool) { return "", true } },
			nemesis.ResultIndeterminate, "", "told another value"},
		{"it was never broken", func(s *fileCluster) { s.Pretends = []string{"break"} }, nemesis.ResultIndeterminate,
			"served every read from memory", ""},
		{"it ends by something else", func(s *fileCluster) { s.mute = true }, nemesis.ResultIndeterminate,
			"does not end with the expected error", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFileCluster(t, 3)
				c.change(s)
				in, out := failRead.Install(t.Context(), s, leaders{"n2"}, random(1))
				require.Equal(t, c.install, out.Result, out.Reason)
				require.Contains(t, out.Reason, c.reason)
				require.Equal(t, c.breach != "", out.Breach != "")
				healed := in.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.True(t, s.Whole())
				require.False(t, s.broken[out.Targets[0]])
			})
		})
	}
}

// Catches an upgrade that does not happen, two nodes that are down at once, and a wrong report of the rollback.
func TestRollingUpgrade(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	first := filepath.Join(t.TempDir(), "first")
	require.NoError(t, os.WriteFile(first, []byte("a binary"), 0o755))
	s := newFileCluster(t, 3)
	require.ErrorContains(t, named(primitive.RollingUpgrade).Check(s), "--upgrade-to")
	fault, err := named(primitive.RollingUpgrade).Value.With(self)
	require.NoError(t, err)
	require.NoError(t, fault.Check(s))
	require.Equal(t, primitive.RollingUpgrade+"="+self, catalogue.Spell(fault))
	second, err := fileDigest(self)
	require.NoError(t, err)

	for _, c := range []struct {
		name    string
		change  func(*fileCluster)
		install nemesis.Result
		reason  string
		back    string
		heal    nemesis.Result
	}{
		{"there and back", func(*fileCluster) {}, nemesis.ResultInstalled, "", "", nemesis.ResultHealed},
		{"one way", func(s *fileCluster) { s.oneWay = true }, nemesis.ResultInstalled, "", "cannot be rolled back", nemesis.ResultHealed},
		{"it was never switched", func(s *fileCluster) { s.Pretends = []string{"switch"} }, nemesis.ResultIndeterminate,
			"still runs the program", "still runs the program", nemesis.ResultHealed},
		{"the same program", func(s *fileCluster) { s.original = self }, nemesis.ResultIndeterminate, "still runs the program",
			"still runs the program", nemesis.ResultHealed},
		{"it was never stopped", func(s *fileCluster) { s.Pretends = []string{"stop"} },
			nemesis.ResultIndeterminate, "should be dead",
			"should be dead", nemesis.ResultHealed},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFileCluster(t, 5)
				s.original = first
				c.change(s)
				in, out := faulttest.Journaled(fault).Install(t.Context(), s, asking{leaders{"n2"}, counter{s}}, random(1))
				require.Equal(t, c.install, out.Result, out.Reason)
				require.Contains(t, out.Reason, c.reason)
				r := in.(nemesis.Periodic)
				changes := 0
				for r.Rest() >= 0 {
					require.True(t, s.Whole())
					r.Act(t.Context())
					changes++
				}
				if c.install == nemesis.ResultInstalled {
					require.Equal(t, 4, changes)
					require.Equal(t, second, out.Binaries[out.Targets[0]].Digest)
					require.NotEmpty(t, out.Binaries[out.Targets[0]].Version)
					for _, id := range nemesis.IDs(s) {
						require.Equal(t, self, s.binary[id])
					}
				}
				healed := in.Heal(t.Context())
				require.Equal(t, c.heal, healed.Result, healed.Reason)
				require.Contains(t, healed.Reason, c.back)
				require.Empty(t, healed.Untested)
				require.Equal(t, c.back == "", healed.Reason == "")
				if c.back == "" {
					require.Len(t, healed.Journal, 10, "each node is stopped twice")
					for _, stop := range healed.Journal {
						node := stop.Install.Targets[0]
						require.Equal(t, "dead", stop.Install.Processes[node].State)
						require.Equal(t, "running", stop.Heal.Processes[node].State)
					}
				}
				require.True(t, s.Whole())
				for _, id := range nemesis.IDs(s) {
					want := ""
					if c.name == "one way" {
						want = self
					}
					require.Equal(t, want, s.binary[id])
				}
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
				if c.name == "there and back" {
					partial, _ := fault.Install(t.Context(), s, asking{leaders{"n2"}, counter{s}}, random(2))
					require.NotEmpty(t, partial.Heal(t.Context()).Untested)
				}
				if c.name == "one way" {
					_, out := fault.Install(t.Context(), s, asking{leaders{"n2"}, counter{s}}, random(2))
					require.Equal(t, nemesis.ResultSkipped, out.Result, "nothing is left to be done")
				}
			})
		})
	}
}
