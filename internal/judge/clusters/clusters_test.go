package clusters

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/checker/stats"
)

func ending(f Facts, reasons ...record.Reason) Cluster {
	c := Cluster{Facts: f, Report: checker.Report{Verdict: record.Pass, Reasons: reasons, Stats: stats.Stats{OK: 1}}}
	for _, r := range reasons {
		c.Report.Verdict = record.Worst(c.Report.Verdict, r.Verdict)
	}
	return c
}

func TestOnlyEvidenceDismissesAFailure(t *testing.T) {
	outage := record.Reason{Verdict: record.Unavailable, Anomaly: &record.Anomaly{Kind: record.AnomalyOutage, Since: 5}}
	exit := record.Reason{Verdict: record.Inconclusive, Anomaly: &record.Anomaly{Kind: record.AnomalyExit}}
	unproven := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Doubt: doubt.HealedEarly}
	wrong := record.Reason{Verdict: record.Violation}
	recovered, refused := Facts{Smaller: true, LastChange: 9}, Facts{Outside: []string{"/var/lib"}}
	for name, c := range map[string]struct {
		facts  Facts
		reason record.Reason
		passes int
		want   record.Verdict
	}{
		"too few nodes for a while":   {recovered, outage, 2, record.Pass},
		"only one pass":               {recovered, outage, 1, record.Inconclusive},
		"an outage that never ends":   {Facts{Smaller: true, LastChange: 4}, outage, 3, record.Inconclusive},
		"an exit of a smaller one":    {recovered, exit, 3, record.Inconclusive},
		"wrong data of a smaller one": {recovered, wrong, 3, record.Violation},
		"an overloaded machine":       {Facts{Starved: true, LastChange: 9}, outage, 3, record.Inconclusive},
		"no doubt":                    {Facts{}, outage, 0, record.Unavailable},
		"an unproven recovery":        {Facts{}, unproven, 0, record.Inconclusive},
		"a refused write":             {refused, exit, 3, record.Inconclusive},
		"a write without a replay":    {refused, wrong, 0, record.Inconclusive},
	} {
		c.facts.Number, c.facts.Role = 2, Additional
		r := Run{Workers: 1, Clusters: []Cluster{ending(Facts{Number: 1}), ending(c.facts, c.reason)}}
		for i := range c.passes {
			r.Clusters = append(r.Clusters, ending(Facts{Number: 3 + i, Role: Confirmation, Confirms: 2}))
		}
		require.NotEqual(t, record.Pass, r.Verdict().Verdict, "%s: it may have been a rare bug", name)
		if again := c.facts; again.Smaller {
			again.Number, again.Role, again.Confirms = 9, Confined, 2
			r.Clusters = append(r.Clusters, ending(again, c.reason))
		}
		require.Equal(t, c.want, r.Verdict().Verdict, name)
		r.Workers, r.Clusters[1].Role, r.Clusters[1].Worker = 2, Planned, 1
		require.NotEqual(t, record.Pass, r.Verdict().Verdict, "%s: the worker has not tested its faults", name)
	}
}

// Catches a rare hang that ends as inconclusive because no replay repeats it, and a system that is accused of an outage
// which its size or the machine may have caused.
func TestTheOutageOfASmallerClusterCountsIfItHasToleratedALoss(t *testing.T) {
	outage := record.Reason{Verdict: record.Unavailable, Checker: checker.NameAvailability,
		Anomaly: &record.Anomaly{Kind: record.AnomalyOutage}}
	unfinished := record.Reason{Verdict: record.Unavailable, Checker: checker.NameAvailability,
		Anomaly: &record.Anomaly{Kind: record.AnomalyUnfinishedChange}}
	for name, c := range map[string]struct {
		facts   Facts
		reasons []record.Reason
		want    Standing
	}{
		"it has":                {Facts{Tolerant: true}, []record.Reason{outage}, Counts},
		"it has not":            {Facts{}, []record.Reason{outage}, Open},
		"on a busy machine":     {Facts{Tolerant: true, Starved: true}, []record.Reason{outage}, Open},
		"with a refused write":  {Facts{Tolerant: true, Outside: []string{"/var/lib"}}, []record.Reason{outage}, Open},
		"no node to move it to": {Facts{Tolerant: true}, []record.Reason{outage, unfinished}, Open},
	} {
		c.facts.Number, c.facts.Role, c.facts.Smaller = 2, Additional, true
		r := Run{Workers: 1, Clusters: []Cluster{ending(Facts{Number: 1}), ending(c.facts, c.reasons...)}}
		require.Equal(t, c.want, r.Rule(r.Clusters[1]).Standing, name)
	}
}

func TestAKnownFailureDoesNotExcuseADoubtBesideIt(t *testing.T) {
	known := ending(Facts{Number: 1}, record.Reason{Verdict: record.Violation})
	known.Report.DistinctFailures = []checker.Failure{{Known: "link"}}
	r := Run{KeepGoing: true, Workers: 1, Clusters: []Cluster{known, ending(Facts{Number: 2, Took: time.Minute})}}
	require.Equal(t, record.Pass, r.Verdict().Verdict)
	for _, beside := range []record.Reason{{Checker: checker.NameProcesses},
		{Checker: checker.NameCoverage, Doubt: doubt.Unproven}, {Checker: checker.NameRun, Doubt: doubt.Stalled}} {
		beside.Verdict = record.Inconclusive
		r.Clusters[0].Report.Reasons = append(known.Report.Reasons, beside)
		require.Equal(t, record.Inconclusive, r.Verdict().Verdict, beside)
	}
}

func TestAKnownAnomalyDoesNotExcuseAStall(t *testing.T) {
	ended := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun, Text: "Interrupted after 2m0s."}
	for name, counts := range map[string]bool{checker.NameLinearizability: true, checker.NameProcesses: false} {
		c := Cluster{Stalled: true}
		c.Report.DistinctFailures = []checker.Failure{{Verdict: record.Violation, Checker: name, Known: "x"}}
		require.Equal(t, counts, c.bears(ended, true), name)
	}
}

func TestARefusedWriteExplainsOnlyWhatRecursConfined(t *testing.T) {
	crash := []record.Reason{{Verdict: record.Violation, Checker: checker.NameProcesses}}
	wrong := []record.Reason{{Verdict: record.Violation, Checker: checker.NameLinearizability}}
	for name, c := range map[string]struct {
		first, confined []record.Reason
		want            record.Verdict
	}{
		"it needs the file": {crash, crash, record.Pass},
		"a rare crash":      {crash, nil, record.Inconclusive},
		"another failure":   {crash, wrong, record.Inconclusive},
		"wrong data":        {wrong, wrong, record.Inconclusive},
	} {
		r := Run{Workers: 1, Clusters: []Cluster{ending(Facts{Number: 1}),
			ending(Facts{Number: 2, Role: Additional, Outside: []string{"/run"}}, c.first...)}}
		for number, role := r.Pending(); number > 0; number, role = r.Pending() {
			r.Clusters = append(r.Clusters, ending(Facts{Number: len(r.Clusters) + 1, Role: role, Confirms: number},
				map[Role][]record.Reason{Confined: c.confined}[role]...))
		}
		require.Equal(t, c.want, r.Verdict().Verdict, name)
	}
}

func TestInheritedFilesPutInDoubtOnlyWhatAControlShowsToo(t *testing.T) {
	with := func(f Facts, signature string) Cluster {
		if signature == "" {
			return ending(f)
		}
		c := ending(f, record.Reason{Verdict: record.Violation})
		c.Report.DistinctFailures = []checker.Failure{{Verdict: record.Violation, Signature: signature}}
		return c
	}
	const wrong, crash = "value that nobody wrote", "crash: bad snapshot"
	for name, c := range map[string]struct {
		first, control string
		want           Standing
	}{
		"old data": {crash, wrong, Open}, "harmless files": {crash, "", Counts},
		"another failure": {crash, crash, Counts}, "a bug that needs no fault": {wrong, wrong, Counts},
	} {
		r := Run{KeepGoing: true, Workers: 1, Clusters: []Cluster{
			with(Facts{Number: 1, Left: []string{"/var/lib"}}, c.first), with(Facts{Number: 2}, wrong)}}
		number, role := r.Pending()
		require.Equal(t, Control, role, name)
		r.Clusters = append(r.Clusters, with(Facts{Number: 3, Role: role, Confirms: number}, c.control))
		number, _ = r.Pending()
		require.Zero(t, number, name)
		require.Equal(t, Counts, r.Rule(r.Clusters[1]).Standing, "%s: nothing was read", name)
		r.Clusters[2].Recovered = r.Clusters[0].Left
		require.Equal(t, Counts, r.Rule(r.Clusters[0]).Standing, name)
		require.Equal(t, c.want, r.Rule(r.Clusters[1]).Standing, name)
	}
}

func TestAKnownFailureThatEndsEveryCluster(t *testing.T) {
	exit := []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameProcesses}}
	for name, c := range map[string]struct {
		implied bool
		lasted  time.Duration
		beside  []record.Reason
		want    record.Verdict
	}{
		"late":                         {true, time.Minute, nil, record.Pass},
		"early":                        {true, 29 * time.Second, nil, record.Inconclusive},
		"beside an unexplained exit":   {true, time.Minute, exit, record.Inconclusive},
		"the user asked to keep going": {false, time.Minute, nil, record.Inconclusive},
	} {
		crash := record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses}
		known := ending(Facts{Number: 1, Took: time.Minute, Lasted: c.lasted}, append(c.beside, crash)...)
		known.Report.DistinctFailures = []checker.Failure{{Known: "link"}}
		r := Run{KeepGoing: true, Implied: c.implied, Workers: 1, Duration: 2 * time.Minute, Clusters: []Cluster{known}}
		require.Equal(t, c.want, r.Verdict().Verdict, name)
	}
}
