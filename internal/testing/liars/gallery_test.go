package main

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/specification"
	"coup/internal/docgen"
	"coup/internal/judge/rules"
	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/raftnode"
	"coup/workload"
)

// Each injected bug is found by every workload that can expose it, on three nodes in memory, and the correct store
// passes. Catches a checker that misses a bug, and one that raises a false alarm.
func TestInjectedBugsInMemory(t *testing.T) {
	for _, c := range cells(gallery) {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			for seed := range *seeds {
				report := inMemory(t, c, seed+1)
				require.Equal(t, c.verdict, report.Verdict, "seed %d: %v", seed+1, report.Reasons)
			}
		})
	}
}

var seeds = flag.Uint64("seeds", 1, "how many runs of each cell are played in memory")

// A cell pairs an expected verdict for an injected bug with one workload.
type cell struct {
	guarantee
	workload string
}

func (c cell) String() string {
	if c.lie == "" {
		return "honest/" + c.workload
	}
	return c.lie + "/" + c.workload
}

func cells(of ...[]guarantee) (all []cell) {
	for _, p := range slices.Concat(of...) {
		for w := range strings.FieldsSeq(p.workloads) {
			all = append(all, cell{p, w})
		}
	}
	return all
}

// lasts returns how long the workload must run, because some bugs take time to show.
func (c cell) lasts() time.Duration {
	if c.lie == "fades" {
		return 3 * fading // on a busy machine, keys take longer to become idle
	}
	if c.lie == "wraps-ids" {
		return idPeriod + 15*time.Second
	}
	return 20 * time.Second
}

// seeds returns the seeds to try on real nodes, in order.
func (c cell) seeds() []uint64 {
	switch c.lie {
	case "copies", "trusts-its-files":
		// Only damage to the files of n1 can lose data. With these seeds, the first two faults of a run and of a soak
		// both hit n1.
		return []uint64{9, 20, 49}
	}
	return []uint64{1, 2, 3}
}

func inMemory(t *testing.T, c cell, seed uint64) checker.Report {
	o := runner.Defaults()
	o.Environment, o.System, o.Workload, o.Nodes, o.Seed = "sim", system{}.Name(), c.workload, 3, seed
	o.Duration, o.Rate, o.Mix = c.lasts(), 100, runner.FullMix
	o.Consistency = system{lie: c.lie}.ConsistencyGuarantee()
	chosen, err := catalogue.Choose(c.faults)
	require.NoError(t, err)
	m := newMemory(c.workload, c.lie)
	faults, _, err := chosen.On(m.Cluster())
	require.NoError(t, err)
	trial := runner.Trial{Options: o, Faults: faults, World: m}
	trial.Capabilities.RevisionCapabilities = systems.Capabilities(system{lie: c.lie}).RevisionCapabilities
	trial.Check.Queue = system{lie: c.lie}.QueueGuarantee()
	return trial.Judge(t.Context(), trial.Play(t.Context()))
}

var update = flag.Bool("update", false, "write the tables of docs/evidence.md anew")

// Catches generated tables that are out of date.
func TestEvidencePageIsUpToDate(t *testing.T) {
	const page = "../../../docs/evidence.md"
	if *update {
		require.NoError(t, docgen.Write(page, "Evidence", "liars", "`make liars` plays these cells.", markdown()))
	}
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(text), markdown(), "run `make docs`")
}

// reported maps each checker to a bug that it detects: a bug of the store, a mutant of raftnode, or the reason why
// there is none.
var reported = map[string]string{
	"linearizability": "drops", "objects": "reorders", "revisions": "renumbers", "availability": "clings",
	"coverage": "refuses", "leaders": "log-not-synced", "votes": "vote-not-persisted", "states": "token-changes",
	"orders": "transfers-to-another", "breaches": "begins-anew-on-damage", "lease reads": "lease-too-long",
	"processes": "term-not-raised-by-append", "invariants": "commits-older-term", "liveness": "campaigns-late",
	"action logs": "demoted-is-forgotten", "durability": "fades, by a soak",
	"indexes": "no system but raftnode tells them", "harness": "it judges coup", "run": "it judges coup",
	"setup":        "it judges the setup, in package mistakes",
	"crash points": "it reports coverage; see the tests of package nemesis",
	"runs":         "it summarizes other runs",
	"consistency":  "lags-too-far, in TestDeclaredGuaranteesInMemory",
	"responses":    "garbles", "recipe": "it measures time", "membership": "the store has fixed members; see the tests of package nemesis",
}

// Catches a workload, an environment, a command or a checker that is never tested against an injected bug.
func TestGalleryIsUpToDate(t *testing.T) {
	known := map[string]bool{}
	for _, w := range workload.All() {
		if _, own := specification.WorkloadOf(w.Model()); own {
			continue // TestOwnModelsFindTheirBugs in package workload covers it
		}
		if workload.TraitsOf(w.Name()).SQL {
			continue // TestPostgreSQLOnRealServers in package sqlclient covers it
		}
		if known[w.Model()] {
			continue // another workload covers the same model and the same bugs
		}
		known[w.Model()] = true
		require.Contains(t, strings.Fields(every), w.Name(), "have store know the workload, and add it to gallery")
		if raftnode.CheckWorkload(w.Name()) == nil {
			require.Contains(t, seeded, w.Name(), "name a mutant that a sweep of the workload finds")
		}
	}
	for _, r := range rules.All() {
		if r.Kind != rules.Checker {
			continue
		}
		lie, known := reported[r.Name]
		require.True(t, known, "name a lie that the checker %s tells", r.Name)
		if strings.Contains(lie, " ") {
			continue
		}
		i := slices.IndexFunc(gallery, func(p guarantee) bool { return p.lie == lie })
		if i < 0 {
			require.FileExists(t, "../../../raftlab/mutants/"+lie+".patch", r.Name)
			continue
		}
		p := gallery[i]
		report := inMemory(t, cell{p, strings.Fields(p.workloads)[0]}, 1)
		require.True(t, slices.ContainsFunc(report.Reasons, func(why record.Reason) bool { return why.Checker == r.Name }),
			"%s: %v", r.Name, report.Reasons)
	}
	var commands []string
	for _, p := range places {
		commands = append(commands, strings.Fields(p.command)[0])
	}
	for _, command := range offered(t, "") {
		require.Contains(t, slices.Concat(commands, strings.Fields(silent)), command, "add the command to places")
	}
	for _, environment := range offered(t, "run", "--env", "") {
		require.True(t, environment == "auto" || slices.ContainsFunc(places, func(p place) bool {
			return p.command == "run" && p.environment == environment
		}), "add `run` in %s to places", environment)
	}
}

// offered returns the completions of a command line.
func offered(t *testing.T, line ...string) (words []string) {
	out, err := exec.Command(os.Args[0], append([]string{"__complete"}, line...)...).Output()
	require.NoError(t, err)
	for text := range strings.Lines(string(out)) {
		if word, _, _ := strings.Cut(strings.TrimSpace(text), "\t"); word != "" && word[0] != ':' {
			words = append(words, word)
		}
	}
	require.NotEmpty(t, words)
	return words
}
