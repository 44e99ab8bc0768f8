// Package faulttest has the fakes and helpers that the tests of faults share.
package faulttest

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Leaders is a view in which these nodes always claim to lead.
type Leaders []string

func (l Leaders) Leaders(context.Context) []string { return l }

// Rand returns a seeded random source.
func Rand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

// Find returns the fault with the given name.
func Find(name string) nemesis.Fault {
	f, known := catalogue.Find(name)
	if !known {
		panic("there is no fault " + name)
	}
	return f
}

// Play calls Act the given number of times, or until the fault has no more steps.
func Play(t *testing.T, in nemesis.Installed, times int) {
	t.Helper()
	staged := in.(nemesis.Periodic)
	for range times {
		if staged.Rest() < 0 {
			return
		}
		staged.Act(t.Context())
	}
}

// Reporter is a cluster whose nodes report their members.
type Reporter struct {
	*fakecluster.Cluster
	Config cluster.Members
}

// NewReporter returns a cluster whose nodes are all voters.
func NewReporter(nodes int) *Reporter {
	f := fakecluster.New(nodes)
	return &Reporter{f, cluster.Members{Voters: nemesis.IDs(f)}}
}

func (r *Reporter) Software() cluster.Software { return reports{config: &r.Config} }

type reports struct {
	cluster.Software
	config *cluster.Members
}

func (reports) Traits() cluster.Traits { return cluster.Traits{Leader: true} }

func (r reports) Members(context.Context, []cluster.Node, string) (*cluster.Members, uint64, error) {
	return r.config, 1, nil
}

// Parse parses a list of faults.
func Parse(t *testing.T, list string) []nemesis.Fault {
	t.Helper()
	faults, err := catalogue.Parse(list)
	require.NoError(t, err)
	return faults
}

// Disks is a cluster whose nodes have in-memory disks.
type Disks struct {
	*fakecluster.Cluster
	Current, Copies map[string]map[string][]byte
	Refuses         bool // a node exits when it finds corruption
	Killed          []string
	mayEnd          string   // the node whose exit is expected
	Excused         []string // the nodes that were started on intact files while their exit would still have been excused
}

func (s *Disks) Files(_ context.Context, node string) (map[string][]byte, error) {
	return maps.Clone(s.Current[node]), nil
}

func (s *Disks) Sizes(_ context.Context, node string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for name, content := range s.Current[node] {
		sizes[name] = int64(len(content))
	}
	return sizes, nil
}

func (s *Disks) File(_ context.Context, node, file string) ([]byte, error) {
	return slices.Clone(s.Current[node][file]), nil
}

func (s *Disks) Overwrite(_ context.Context, node, file string, content []byte) error {
	s.Current[node][file] = content
	return nil
}

func (s *Disks) SetBack(context.Context, string, map[string][]byte) error {
	return errors.ErrUnsupported
}

func (s *Disks) Copy(_ context.Context, node string) error {
	s.Copies[node] = maps.Clone(s.Current[node])
	return nil
}

func (s *Disks) PutBack(_ context.Context, node string) error {
	s.Current[node] = s.Copies[node]
	return nil
}

func (s *Disks) ExpectExit(node, words string) {
	if s.mayEnd = node; words == "" {
		s.mayEnd = ""
	}
}

func (*Disks) ExitLine(string) string { return "checksum mismatch" }

func (s *Disks) Kill(ctx context.Context, node string) error {
	s.Mu.Lock()
	s.Killed = append(s.Killed, node)
	s.Mu.Unlock()
	return s.Cluster.Kill(ctx, node)
}

func (s *Disks) Restart(ctx context.Context, node string) error {
	err := s.Cluster.Restart(ctx, node)
	whole := slices.Equal(s.Current[node]["log"], LogFile)
	if s.Refuses && !whole {
		s.Set(node, "dead")()
	}
	if whole && node == s.mayEnd {
		s.Excused = append(s.Excused, node)
	}
	return err
}

// Ask implements Observer.
func (s *Disks) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	if p, _ := s.Process(ctx, node); p.State != "running" {
		return nemesis.Standing{}, errors.New("it is dead")
	}
	return nemesis.Standing{Leader: "n1"}, nil
}

func (s *Disks) Leaders(context.Context) []string { return []string{"n1"} }

// LogFile is a file that is mostly preallocated space.
var LogFile = append([]byte("entries of a log"), make([]byte, 10_000)...)
