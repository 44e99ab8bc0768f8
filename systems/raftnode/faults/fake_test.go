package faults

import (
	"context"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

type fake = fakecluster.Cluster

var newFake = fakecluster.New

type leaders []string

func (l leaders) Leaders(context.Context) []string { return l }

func (l leaders) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	nodes, _ := connect(nil)
	return asking{l, nodes}.Ask(ctx, node)
}

func random(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

// named returns the fault with the given name, including faults that are not specific to raftnode.
func named(name string) nemesis.Fault {
	f, found := catalogue.Find(name)
	if !found {
		panic("there is no fault " + name)
	}
	return f
}

// spelled formats faults as a value for --faults.
func spelled(faults []nemesis.Fault) string {
	var all []string
	for _, f := range faults {
		all = append(all, catalogue.Spell(f))
	}
	return strings.Join(all, ",")
}

func fileDigest(path string) (string, error) {
	content, err := os.ReadFile(path)
	return primitive.DigestOf(content), err
}

// asking is a view that can also query the nodes.
type asking struct {
	leaders
	nodes operator
}

func (a asking) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	s, err := a.nodes.Status(ctx, node)
	return nemesis.Standing{Leader: string(s.Leader), Commit: s.Commit, Applied: s.Applied}, err
}

// software is the software that the nodes of all fakes run.
type software struct{ cluster.Software }

func (software) Name() string { return "raftnode" }

func (software) Traits() cluster.Traits {
	return cluster.Traits{Leader: true, Failpoints: true, AdminAPI: true}
}

func (software) AddedFirst() bool { return false }
func (software) Farewell() string { return "" }

func (software) Administer(nodes []cluster.Node) cluster.Administrator {
	time.Sleep(time.Microsecond) // or successive requests would be concurrent in virtual time
	return Administer(nodes)
}

func (software) AwaitJoinable(ctx context.Context, node cluster.Node) error {
	return AwaitJoinable(ctx, node)
}

func (software) ConfirmMembers(ctx context.Context, c cluster.Cluster) (*cluster.Members, error) {
	return ConfirmMembers(ctx, c)
}

func (software) Members(ctx context.Context, nodes []cluster.Node, leader string) (*cluster.Members, uint64, error) {
	return Members(ctx, nodes, leader)
}

func (software) Release(ctx context.Context, node cluster.Node) (cluster.Release, error) {
	return Release(ctx, node)
}

// Catches a raftnode-specific fault that is accepted for another system's nodes.
func TestOtherSystemsAreSpared(t *testing.T) {
	for _, f := range Product.Faults {
		require.Error(t, f.Check(others{newFake(5)}), f.Name)
	}
}

// others are nodes of another system.
type others struct{ *fake }

func (others) Software() cluster.Software { return other{} }

type other struct{ cluster.Software }

func (other) Name() string           { return "other" }
func (other) Traits() cluster.Traits { return cluster.Traits{Leader: true} }
