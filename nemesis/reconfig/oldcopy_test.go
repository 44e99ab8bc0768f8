package reconfig_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A club is a three-node cluster whose membership changes. Each start of a node appends to its log.
type club struct {
	*faulttest.Disks
	members []string
	idle    bool // a start appends nothing
	keeps   bool // the copy is never restored
	deaf    bool // removals are ignored

	outdated bool // a node has the copy
	unsafe   bool // a node ran with the copy while it was a member
}

func newClub() *club {
	c := &club{Disks: &faulttest.Disks{Cluster: fakecluster.New(3), Current: map[string]map[string][]byte{},
		Copies: map[string]map[string][]byte{}}}
	c.members = nemesis.IDs(c)
	for _, id := range c.members {
		c.Current[id] = map[string][]byte{"log": []byte("entries")}
	}
	return c
}

func (c *club) Stop(ctx context.Context, node string) error { return c.Kill(ctx, node) }

func (c *club) Restart(ctx context.Context, node string) error {
	c.unsafe = c.unsafe || c.outdated && slices.Contains(c.members, node)
	if !c.idle {
		c.Current[node] = map[string][]byte{"log": fmt.Appendf(nil, "%s and more", c.Current[node]["log"])}
	}
	return c.Cluster.Restart(ctx, node)
}

func (c *club) PutBack(_ context.Context, node string) error {
	if !c.keeps {
		c.Current[node], c.outdated = maps.Clone(c.Copies[node]), true
	}
	return nil
}

func (c *club) Add(ctx context.Context, node string) (cluster.Node, error) {
	c.Present = append(c.Present, cluster.Node{ID: node})
	return cluster.Node{ID: node}, c.Restart(ctx, node)
}

func (c *club) Remove(_ context.Context, node string, wipe bool) error {
	c.Present = slices.DeleteFunc(slices.Clone(c.Present), func(n cluster.Node) bool { return n.ID == node })
	if wipe {
		c.Current[node], c.outdated = nil, false
	}
	return nil
}

func (c *club) Software() cluster.Software { return secretary{club: c} }

// secretary is the software of a club, and handles its admin commands.
type secretary struct {
	cluster.Software
	club *club
}

func (secretary) Traits() cluster.Traits                            { return cluster.Traits{Leader: true} }
func (secretary) AddedFirst() bool                                  { return false }
func (secretary) Farewell() string                                  { return "" }
func (secretary) Close()                                            {}
func (s secretary) Administer([]cluster.Node) cluster.Administrator { return s }

func (s secretary) Members(context.Context, string, bool) ([]string, error) {
	return s.club.members, nil
}

func (s secretary) Add(_ context.Context, _ string, n cluster.Node) error {
	s.club.unsafe = s.club.unsafe || s.club.outdated
	s.club.members = append(s.club.members, n.ID)
	return nil
}

func (s secretary) Remove(_ context.Context, _, member string) error {
	if !s.club.deaf {
		s.club.members = nemesis.Without(s.club.members, member)
	}
	return nil
}

// Catches an old copy that is given to a current member, one that is not older or is never restored, and a node that
// rejoins with it.
func TestAnOldCopyIsForRemovedNodes(t *testing.T) {
	oldCopy, _ := catalogue.Find("old-copy")
	for _, c := range []struct {
		name   string
		change func(*club)
		result nemesis.Result
		reason string
	}{
		{"as it should be", func(*club) {}, nemesis.ResultInstalled, ""},
		{"nothing was written since", func(c *club) { c.idle = true }, nemesis.ResultIndeterminate, "the same as its latest files"},
		{"the copy is not put back", func(c *club) { c.keeps = true }, nemesis.ResultIndeterminate, "does not hold the copy"},
		{"the node stays a member", func(c *club) { c.deaf = true }, nemesis.ResultIndeterminate, "is a voter"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(4) {
				synctest.Test(t, func(t *testing.T) {
					s := newClub()
					c.change(s)
					ctx, cancel := context.WithTimeout(t.Context(), oldCopy.Patience)
					defer cancel()
					in, out := oldCopy.Install(ctx, s, s, faulttest.Rand(seed))
					require.Equal(t, c.result, out.Result, out.Reason)
					require.Contains(t, out.Reason, c.reason)
					if c.result == nemesis.ResultInstalled {
						require.True(t, s.outdated)
						require.NotContains(t, out.Members.Voters, out.Targets[0])
						require.Equal(t, "running", s.Processes[out.Targets[0]].State)
					}
					for i := 0; in != nil && i < 2; i++ {
						healed := in.Heal(t.Context())
						require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					}
					require.ElementsMatch(t, []string{"n1", "n2", "n3"}, s.members)
					require.True(t, s.Whole())
					require.False(t, s.outdated || s.unsafe)
				})
			}
		})
	}
}
