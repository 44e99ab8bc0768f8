package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/campaign/shard"
	"coup/internal/docgen"
	"coup/raftlab/mutants"
)

// A place is where cells run: a command that checks a cluster, and an environment.
type place struct {
	command, environment string
	play                 func(*testing.T, place, cell, uint64) (verdict record.Verdict, match string)
	lies                 []guarantee
	why                  string // why it runs only these bugs, or none
}

const (
	unnamed      = "none by default: name the machines with `--hosts a,b,c`"
	raftnodes    = "only raftnode is simulated: one [injected bug](node/mutants.md) for each workload"
	theirs       = "all but copies, trusts-its-files, data-elsewhere, asks-n1, misconfigured and no-downgrade"
	readOnlyRoot = "all but data-elsewhere and shares-a-token: a node can write only to its data directory"
)

var (
	untouched = slices.Concat(gallery, processes, clocked, powerless, unproven)
	places    = []place{
		{"run", "netns", command, lies, ""},
		{"run", "docker", command, except(lies, "data-elsewhere", sharesAToken), readOnlyRoot},
		{"run --containers", "docker", inContainers,
			except(untouched, "data-elsewhere", "asks-n1", "misconfigured", "no-downgrade"), theirs},
		{"run", "hosts", nil, nil, unnamed},
		{"run", "kubernetes", nil, nil, "none: `make kubernetes-tests` runs one store with two leaders"},
		{"run", "endpoints", nil, nil, "none: `make endpoint-tests` loses commits at a real failover"},
		{"run", "sim", nil, nil, "none: `sweep` covers the same runs"},
		{"soak", "netns", command, slices.Concat(lies, soaked), ""},
		{"soak", "docker", command, except(lies, "data-elsewhere", sharesAToken), readOnlyRoot},
		{"soak", "hosts", nil, nil, unnamed},
		{"coup.Test", "netns", inTest, lies, ""},
		{"sweep", "sim", simulated, ofRaftnode(), raftnodes},
		{"sweep", "netns", nil, nil, "none: each of its seeds is an ordinary run"},
	}
)

// except returns the promises without those for the named bugs.
func except(all []guarantee, names ...string) []guarantee {
	return slices.DeleteFunc(slices.Clone(all), func(p guarantee) bool { return slices.Contains(names, p.lie) })
}

// seeded maps each workload to a bug for simulated nodes, which is one of the mutant patches.
var seeded = map[string]string{
	"registers": "stale-read", "documents": "half-a-transaction", "set": "follower-lists-too-early",
	"log": "listed-keys-have-one-revision", "lock": "items-outlive-their-session",
	"watch": "watch-misses-compare-and-set", "ephemeral": "keys-outlive-their-session",
	"append": "only-written-keys-are-compared", "bank": "first-condition-decides",
}

// ofRaftnode returns the bugs in seeded as promises, along with promises for the correct node.
func ofRaftnode() (all []guarantee) {
	for _, w := range slices.Sorted(maps.Keys(seeded)) {
		all = append(all, guarantee{workloads: w, verdict: record.Pass},
			guarantee{lie: seeded[w], workloads: w, verdict: record.Violation})
	}
	return all
}

// silent lists the commands that do not check a cluster themselves. They read runs, run a series of the commands above,
// or use the simulator's nodes.
const silent = "batch bench bisect check clean compare completion diagram doctor explain explore export faults help logs " +
	"merge mutants repl replay report runs scenario serve shrink systems verify version"

var (
	playing = flag.Bool("play", false, "play the cells on real nodes")
	drawn   = flag.String("draw", "", "play cells in an order that this text decides, such as a seed")
	share   = flag.String("shard", "1/1", "play only this share of the cells, as in coup sweep --shard")
	within  = flag.Duration("within", 0, "begin no cell after so long; 0 for no limit")
)

// because maps a bug to words that coup must print for it. They distinguish a run that is inconclusive because of the
// bug from one that is inconclusive because the machine was busy.
var because = map[string]string{
	"recovers-slowly": "never happened",
	"no-downgrade":    "the old release crashed",

	"pretends-to-reconfigure": "had no effect",
	"removed-members-vote":    "had no effect",
	"pretends-to-remove":      "had no effect",
	"limits-values":           "max_value_size",
	"guards-its-clock":        "max_clock_offset",
	resurrects:                "delete had been acknowledged",
	"wraps-ids":               "had received the same ID",
	"ignores-stop":            "SIGTERM",
}

// On real nodes, no injected bug passes and the correct store does. `make liars` runs this test.
func TestLiars(t *testing.T) {
	if !*playing {
		t.Skip("takes hours: run `make liars`")
	}
	type one struct {
		place
		cell
	}
	var all []one
	for _, p := range places {
		for _, c := range cells(p.lies) {
			all = append(all, one{p, c})
		}
	}
	// The cells that make test cannot run in memory come first, since they are the most likely to fail. Sorting by bug
	// also alternates the environments, which spreads the load.
	rank := func(o one) int { return slices.IndexFunc(gallery, func(p guarantee) bool { return p.lie == o.lie }) }
	slices.SortStableFunc(all, func(a, b one) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.cell.String(), b.cell.String()))
	})
	if *drawn != "" {
		turn := func(o one) uint64 {
			sum := fnv.New64a()
			fmt.Fprint(sum, *drawn, o.place.command, o.place.environment, o.cell)
			return sum.Sum64()
		}
		slices.SortFunc(all, func(a, b one) int { return cmp.Compare(turn(a), turn(b)) })
	}
	part, err := shard.Parse(*share, os.Getenv)
	require.NoError(t, err)
	from, to := part.Range(len(all))
	t.Logf("shard %s has %d of %d cells", part, to-from, len(all))
	all = all[from:to]
	// t.Parallel would start the cells in an arbitrary order.
	slots := make(chan struct{}, flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int))
	var running sync.WaitGroup
	defer running.Wait()
	begun := time.Now()
	for _, o := range all {
		if slots <- struct{}{}; *within > 0 && time.Since(begun) > *within {
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(o.place.command+"-"+o.environment+"/"+o.cell.String(), func(t *testing.T) { expect(t, o.place, o.cell) })
		})
	}
}

// expect runs a cell in a place, and requires its verdict.
func expect(t *testing.T, p place, c cell) {
	if p.environment == "docker" && exec.Command("docker", "version").Run() != nil {
		t.Skip("no Docker daemon")
	}
	var verdict record.Verdict
	var match string
	explained := func() bool { return strings.Contains(strings.Join(strings.Fields(match), " "), because[c.lie]) }
	for _, seed := range c.seeds() { // a busy machine may make a run inconclusive
		verdict, match = p.play(t, p, c, seed)
		if verdict != record.Inconclusive || because[c.lie] != "" && explained() {
			break
		}
	}
	_, name, _ := strings.Cut(t.Name(), "/")
	require.Equal(t, c.verdict, verdict, "%s\n\nto reproduce it: make liars CELLS='%s'", match, name)
	require.True(t, explained(), "the output lacks %q:\n%s", because[c.lie], match)
}

// command runs a cell from the command line.
func command(t *testing.T, p place, c cell, seed uint64) (record.Verdict, string) {
	arguments := []string{p.command, "--env", p.environment, "--nodes", "3", "--rate", "100", "--workload", c.workload,
		"--faults", c.faults, "--seed", fmt.Sprint(seed), "--duration"}
	if c.lie == "one-refuses-the-lock" && p.command != "soak" { // a soak has no such flag
		arguments = append([]string{p.command, "--keys", "1"}, arguments[1:]...)
	}
	if p.environment == "docker" {
		arguments = append([]string{p.command, "--disk-helper"}, arguments[1:]...)
	}
	if p.command == "soak" { // with windows that are shorter than some bugs take to show
		arguments = append(arguments, (20*time.Second + c.lasts()).String(), "--window", "20s", "--max-leadership", "0")
	} else {
		arguments = append(arguments, c.lasts().String())
	}
	return check(t, os.Args[0], c, arguments)
}

// check runs a coup binary, and returns its verdict and output.
func check(t *testing.T, program string, c cell, arguments []string) (record.Verdict, string) {
	run := exec.Command(program, append(arguments, "--results", t.TempDir())...)
	run.Env = append(os.Environ(), "LIE="+c.lie)
	out, err := run.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	for _, verdict := range []record.Verdict{record.Pass, record.Violation, record.Inconclusive, record.Unavailable} {
		if verdict.ExitCode() == run.ProcessState.ExitCode() {
			return verdict, string(out)
		}
	}
	return record.Harness, string(out)
}

// image is the name of the image that has this program as a node. TestMain removes it.
var image = fmt.Sprint("liars-", os.Getpid())

var importImage = sync.OnceValue(func() error {
	const script = `dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT && cd "$dir" && mkdir data && cp "$1" liars && ` +
		`tar -c . | docker import --change 'ENTRYPOINT ["/liars","node","-data","/data"]' --change 'VOLUME /data' - "$2"`
	if out, err := exec.Command("sh", "-c", script, "sh", os.Args[0], image).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
})

// inContainers runs a cell on containers that are already running.
func inContainers(t *testing.T, _ place, c cell, seed uint64) (record.Verdict, string) {
	engine := func(arguments ...string) {
		out, err := exec.Command("docker", arguments...).CombinedOutput()
		require.NoError(t, err, "docker %s: %s", arguments, out)
	}
	name := fmt.Sprintf("liars-%d-%d", os.Getpid(), time.Now().UnixNano())
	require.NoError(t, importImage())
	engine("network", "create", name)
	t.Cleanup(func() { _ = exec.Command("docker", "network", "rm", name).Run() })
	var containers []string
	at := fmt.Sprintf("http://%s-n%%d:%d", name, cluster.ClientPort)
	peers := fmt.Sprintf(at+","+at+","+at, 1, 2, 3)
	for _, id := range []string{"n1", "n2", "n3"} {
		container := name + "-" + id
		t.Cleanup(func() { _ = exec.Command("docker", "rm", "-fv", container).Run() })
		engine("run", "-d", "--network", name, "--name", container, image, "-id", id, "-lie", c.lie,
			"-peers", peers)
		containers = append(containers, container)
	}
	// The disk helper restarts the containers before the run. That would trigger these bugs before any fault does.
	helper := fmt.Sprint("--disk-helper=", !slices.Contains([]string{"gives-up", "read-only", "one-refuses"}, c.lie))
	return check(t, os.Args[0], c, []string{"run", helper, "--containers", strings.Join(containers, ","), "--rate", "100",
		"--workload", c.workload, "--faults", c.faults, "--seed", fmt.Sprint(seed), "--duration", c.lasts().String()})
}

// simulated runs a cell as a sweep over nodes that have the bug.
func simulated(t *testing.T, _ place, c cell, seed uint64) (record.Verdict, string) {
	program := filepath.Join(t.TempDir(), "coup")
	if c.lie == "" {
		out, err := exec.Command("go", "build", "-C", "../../..", "-o", program, "./cmd/coup").CombinedOutput()
		require.NoError(t, err, string(out))
	} else {
		all, err := mutants.Load("../../../raftlab/mutants")
		require.NoError(t, err)
		i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == c.lie })
		require.NoError(t, all[i].Build(t.Context(), "../../..", mutants.Suite, program))
	}
	return check(t, program, c,
		[]string{"sweep", "--workload", c.workload, "--first", fmt.Sprint(1000 * seed), "--seeds", "300"})
}

// inTest runs a cell in a test that calls coup.Test.
func inTest(t *testing.T, _ place, c cell, seed uint64) (record.Verdict, string) {
	run := exec.Command(os.Args[0], "-test.run", "^TestCell$", "-test.v")
	run.Env = append(os.Environ(), "CELL="+c.String(), fmt.Sprintf("SEED=%d", seed), "TMPDIR="+t.TempDir())
	out, _ := run.CombinedOutput() // the test fails if it finds a bug
	match := regexp.MustCompile(`(\w+) after \d+ operations`).FindSubmatch(out)
	if match == nil {
		return record.Harness, string(out)
	}
	return record.Verdict(match[1]), string(out)
}

// TestCell is run by inTest.
func TestCell(t *testing.T) {
	for _, c := range cells(lies) {
		if c.String() == os.Getenv("CELL") {
			var seed uint64
			_, _ = fmt.Sscan(os.Getenv("SEED"), &seed)
			coup.Test(t, coup.Plan{System: system{lie: c.lie}, Workload: c.workload, Faults: c.faults, Duration: c.lasts(),
				Rate: 100, Seed: seed})
			return
		}
	}
	t.Skip("only run by other tests")
}

// markdown returns the tables for docs/evidence.md.
func markdown() string {
	count := map[string]int{}
	for _, p := range slices.Concat(lies, soaked) {
		count[string(p.verdict)]++
	}
	rows := [][]string{{"expected verdict", "variants of the store"}}
	for _, verdict := range slices.Sorted(maps.Keys(count)) {
		rows = append(rows, []string{verdict, strconv.Itoa(count[verdict])})
	}
	where := [][]string{{"command", "environment", "cells"}}
	for _, p := range places {
		where = append(where, []string{p.command, p.environment, cmp.Or(p.why, "all")})
	}
	return table(rows) + "\n" + table(where)
}

// table returns a Markdown table with left-aligned columns.
func table(rows [][]string) string { return strings.ReplaceAll(docgen.Table(rows), "---:|", "---|") }

// The test binary also acts as the node and as the coup command.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		main()
	}
	code := m.Run()
	if *playing {
		_ = exec.Command("docker", "image", "rm", image).Run() // it may not have been imported
	}
	os.Exit(code)
}
