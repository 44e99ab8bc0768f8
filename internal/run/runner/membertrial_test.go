package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// A triedSystem has been through a trial of its membership requests.
type triedSystem struct {
	*systems.Server
	result reconfig.RemovalResult
}

func (triedSystem) RemovalUnknown() bool                     { return false }
func (triedSystem) LearnRemoval(reconfig.RemovalResult)      {}
func (s triedSystem) LearnedRemoval() reconfig.RemovalResult { return s.result }
func (triedSystem) Farewell() string                         { return cluster.AnyExit }

type triedCluster struct {
	*fakecluster.Cluster
	system triedSystem
}

func (c triedCluster) Software() cluster.Software { return c.system }

// afterTrial returns a run of some faults that has reported the result of a trial.
func afterTrial(result reconfig.RemovalResult, o Options, faults ...string) *running {
	system := triedSystem{&systems.Server{Leads: true, Membership: &systems.Membership{}}, result}
	r := &running{Options: o, cluster: triedCluster{fakecluster.New(3), system}}
	for _, name := range faults {
		f, _ := catalogue.Find(name)
		r.Faults = append(r.Faults, f)
	}
	r.reportRemoval()
	return r
}

func TestAFailedRejoinIsADoubtThatCanBeAccepted(t *testing.T) {
	r := afterTrial(reconfig.RemovalResult{Stops: true, FailedRejoin: "n4 did not rejoin"}, Options{}, "grow")
	require.Len(t, r.info.Findings, 1)
	require.Equal(t, record.Inconclusive, r.info.Findings[0].Verdict)
	require.Contains(t, r.info.Findings[0].Text, "n4 did not rejoin")
	require.True(t, doubt.Acceptable(r.info.Findings[0].Doubt))
}

func TestAWrongListingInATrialKeepsARunFromPassing(t *testing.T) {
	r := afterTrial(reconfig.RemovalResult{WrongListing: "n2 listed n4"}, Options{}, "readd")
	require.Len(t, r.info.Findings, 1)
	require.Equal(t, record.Inconclusive, r.info.Findings[0].Verdict)
	require.Contains(t, r.info.Findings[0].Text, "n2 listed n4")
	require.Empty(t, r.info.Scope.Skipped)
}

func TestOnlyAFaultOfAGroupMayBeRuledOut(t *testing.T) {
	stops := reconfig.RemovalResult{Stops: true}
	r := afterTrial(stops, Options{}, "grow", "readd")
	require.Empty(t, r.info.Findings)
	require.Equal(t, "readd", r.info.Scope.Skipped[0].Fault)

	for name, r := range map[string]*running{
		"named":    afterTrial(stops, Options{Named: []string{"grow", "readd"}}, "grow", "readd"),
		"required": afterTrial(stops, Options{Required: []string{"readd"}}, "grow", "readd"),
		"alone":    afterTrial(stops, Options{}, "kill-node", "readd"),
	} {
		require.Len(t, r.info.Findings, 1, name)
		require.Equal(t, record.Inconclusive, r.info.Findings[0].Verdict, name)
		require.Equal(t, "omit `readd` from `--faults`", r.info.Findings[0].Waiver, name)
	}
}
