// Package forgotten reports what else must be updated when an entry is added to a table. `make check` runs it in a few
// seconds.
package forgotten

import (
	"flag"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/stats"
	"coup/internal/docgen"
	"coup/internal/judge/rules"
	"coup/internal/results/report"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/faultdoc"
	"coup/systems/builtin"
	"coup/workload"
)

const root = "../../../.."

var update = flag.Bool("update", false, "write the tables of pages anew")

// generated fails the test if a generated part of a page is out of date.
func generated(t *testing.T, page, name, text string) {
	if *update {
		require.NoError(t, docgen.Write(filepath.Join(root, page), "", name, "", text))
	}
	old, err := os.ReadFile(filepath.Join(root, page))
	require.NoError(t, err)
	if !strings.Contains(string(old), "<!-- "+name+": begin -->\n"+text+"<!-- "+name+": end -->") {
		t.Errorf("%s is out of date: run make docs", page)
	}
}

// source returns the non-test code of a directory, by file.
func source(t *testing.T, dir string) map[string]string {
	files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	require.NoError(t, err)
	require.NotEmpty(t, files, dir)
	all := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		if !strings.HasSuffix(file, "_test.go") {
			all[strings.TrimPrefix(file, root+"/")] = string(text)
		}
	}
	return all
}

func TestUnregisteredDeclarations(t *testing.T) {
	const registry = "a fault needs to be in faults, in nemesis/catalogue/registry.go"
	for dir, needs := range map[string]string{
		"nemesis":             registry,
		"nemesis/catalogue":   registry,
		"nemesis/crashfault":  registry,
		"nemesis/maintenance": registry,
		"nemesis/player":      registry,
		"nemesis/primitive":   registry,
		"nemesis/reconfig":    registry,
		"workload":            "a workload needs to be passed to registerBuiltIn",
		"checker":             "a checker needs its row in registry.go",
		"checker/model":       "a model needs its row in registry.go",
		"checker/progress":    "a rule needs to be called by Availability or Cover",
		"checker/raftstate":   "a checker needs its row in checker/registry.go",
		"checker/register":    "an algorithm needs to be called by Linearizability or Live",
	} {
		names, err := unused(filepath.Join(root, dir))
		require.NoError(t, err)
		for _, name := range names {
			t.Errorf("%s: nothing uses %s: %s", dir, name, needs)
		}
	}
}

func TestRules(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range rules.All() {
		name := strings.ToLower(r.Name)
		if seen[name] || !slices.Contains(rules.Kinds(), r.Kind) || !strings.HasSuffix(r.Meaning, ".") {
			t.Errorf("%s needs one row in internal/judge/rules/text.go, of a kind that there is, that says a sentence", r.Name)
		}
		seen[name] = true
	}
	named := 0
	for _, dir := range []string{"raftnode/raft/invariant", "raftlab/tracecheck", "raftlab/sim"} {
		for file, text := range source(t, dir) {
			for _, invariant := range regexp.MustCompile(`"([IL][0-9]+)"`).FindAllStringSubmatch(text, -1) {
				named++
				if _, explained := rules.Find(invariant[1]); !explained {
					t.Errorf("%s names %s, which needs its row in internal/judge/rules/text.go", file, invariant[1])
				}
			}
		}
	}
	require.Greater(t, named, 20)
	generated(t, "docs/glossary.md", "terms", rules.Markdown(rules.OfGlossary))
	generated(t, "docs/reference/rules.md", "rules", rules.Markdown(rules.OfAnySystem))
	generated(t, "docs/guides/guarantees.md", "guarantees", rules.Guarantees())
	generated(t, "docs/checking.md", "passes", rules.Passes())
	generated(t, "docs/node/testing.md", "laws", rules.Markdown(rules.OfRaftnode))
}

// anyNode lists the faults whose summaries mention the leader or a follower, but that also hit other nodes.
// Faults with a Strategy need no entry: most of them arrange an election, and mention its leader.
var anyNode = []string{"split", "bridge", "demote", "step-down", "joint-reconfig", "superseded-snapshot", "unknown-members",
	"transfer"}

func TestFaults(t *testing.T) {
	for _, f := range catalogue.Every() {
		for field, text := range map[string]string{"Summary": f.Summary, "Uses": f.Requirements(), "Proof": f.Proof} {
			if text == "" || strings.HasSuffix(text, ".") {
				t.Errorf("the fault %s needs its %s, without a full stop: %q", f.Name, field, text)
			}
		}
		if len(f.Summary) > 110 {
			t.Errorf("the fault %s: its Summary must fit on a line, of 110 letters", f.Name)
		}
		if f.Details != "" && !strings.HasSuffix(f.Details, ".") {
			t.Errorf("the fault %s: its Details are sentences", f.Name)
		}
		// A fault that changes a node's disk or version never overlaps with another.
		alone := f.OnRequest && !slices.Contains(f.Groups, "aimed") && !slices.Contains(f.Groups, "machine") &&
			(f.Strategy == "" || f.Class == nemesis.ClassOther)
		if alone != (f.Class == nemesis.ClassOther) || !slices.Contains(nemesis.Classes(), f.Class) {
			t.Errorf("the fault %s needs its Class, such as %s", f.Name, nemesis.ClassNetwork)
		}
		speaks := strings.Contains(f.Summary, "leader") || strings.Contains(f.Summary, "follower")
		hits := catalogue.RoleOf(nemesis.Event{Fault: f.Name}).Is != ""
		if hits != speaks && (hits || f.Strategy == "") && !slices.Contains(anyNode, f.Name) {
			t.Errorf("the fault %s needs its Role if it hits the leader, or a follower; else name it in anyNode, here", f.Name)
		}
	}
	generated(t, "docs/faults.md", "faults", faultdoc.Reference(true))
	generated(t, "docs/node/testing.md", "faults", faultdoc.Reference(false))
}

func TestWorkloads(t *testing.T) {
	rows := [][]string{{"`--workload`", "operations", "what clients do, and what must hold"}}
	for _, w := range workload.All() {
		var operations []string
		for _, f := range model.Does(w.Model()) {
			operations = append(operations, "`"+f.String()+"`")
		}
		if w.Name() != workload.Documents { // only raftnode supports it
			rows = append(rows, []string{"`" + w.Name() + "`", strings.Join(operations, ", "), w.Summary()})
		}
		if !slices.ContainsFunc(model.Models(), func(m model.Model) bool { return m.Name == w.Model() }) {
			t.Errorf("the workload %s needs the row of its model, %s, in checker/model/registry.go", w.Name(), w.Model())
		}
	}
	table := strings.ReplaceAll(docgen.Table(rows), "---:|", "---|")
	generated(t, "docs/reference/workloads.md", "workloads", table)
}

// nameless lists the packages that --system cannot name, because other settings select them.
var nameless = []string{"systems/endpoints", "systems/inprocess", "systems/sqlclient"}

func TestSystems(t *testing.T) {
	table := source(t, "systems/builtin")["systems/builtin/builtin.go"]
	found := 0
	for file, text := range source(t, "systems/*") {
		dir := path.Dir(file)
		if !regexp.MustCompile(`(?m)^func \([^)]*\) Connect\(`).MatchString(text) || slices.Contains(nameless, dir) {
			continue
		}
		found++
		if !strings.Contains(table, `/`+dir+`"`) {
			t.Errorf("%s needs its row in systems/builtin/builtin.go", dir)
		}
	}
	require.Greater(t, found, 3)
	for _, name := range builtin.Names() {
		_, err := builtin.Find(name)
		require.NoError(t, err)
	}
}

// unbounded lists the options that accept any number, and chosen those that only coup sets.
var unbounded, chosen = []string{"Seed", "Like", "Overtime"}, []string{"KeyPrefix", "Continues", "SmallColdValues"}

func TestOptions(t *testing.T) {
	var commands string
	for _, setter := range []string{"internal/command", "internal/command/launch", "internal/command/testbed",
		"internal/run/plan", "internal/campaign/replay", "internal/campaign/search"} {
		commands += strings.Join(slices.Collect(maps.Values(source(t, setter))), "")
	}
	for field := range reflect.TypeFor[runner.Options]().Fields() {
		if !slices.Contains(chosen, field.Name) && !strings.Contains(commands, "."+field.Name) {
			t.Errorf("nobody can choose Options.%s: it needs its flag in internal/command/run_flags.go", field.Name)
		}
		for _, wrong := range []any{-1, math.MinInt64, math.MaxInt64, math.NaN(), math.Inf(1)} {
			o, value := runner.Defaults(), reflect.ValueOf(wrong)
			if !field.Type.ConvertibleTo(reflect.TypeFor[float64]()) || slices.Contains(unbounded, field.Name) ||
				value.CanFloat() && field.Type.Kind() != reflect.Float64 {
				continue
			}
			reflect.ValueOf(&o).Elem().FieldByIndex(field.Index).Set(value.Convert(field.Type))
			if o.Validate(nil) == nil {
				t.Errorf("--%s %v is taken: Options.%s needs its bounds in Validate, in internal/run/runner/options.go",
					field.Name, wrong, field.Name)
			}
		}
	}
}

// Catches a figure that is counted but never shown, and a row that lacks the cell for a new column.
func TestColumns(t *testing.T) {
	columns(t, func(o stats.OpStats) [][]string { return report.Operations(stats.Stats{Ops: []stats.OpStats{o}}) },
		"Invoked") // it is the sum of the others
	columns(t, func(i stats.Impact) [][]string { return report.Impact([]stats.Impact{i}) })
	columns(t, func(r stats.Recovery) [][]string { return report.Recovery([]stats.Recovery{r}) })
}

func columns[T any](t *testing.T, table func(T) [][]string, hidden ...string) {
	empty := table(*new(T))
	require.Len(t, empty[1], len(empty[0]), "%v: a row has a cell for each column", empty[0])
	for field := range reflect.TypeFor[T]().Fields() {
		var one T
		value := reflect.ValueOf(&one).Elem().FieldByIndex(field.Index)
		switch value.Kind() {
		case reflect.String:
			value.SetString("x")
		case reflect.Slice:
			value.Set(reflect.ValueOf([]string{"x"}))
		default:
			value.SetInt(int64(time.Second))
		}
		if reflect.DeepEqual(table(one), empty) != slices.Contains(hidden, field.Name) {
			t.Errorf("%T.%s needs its column in internal/results/report/tables.go", one, field.Name)
		}
	}
}
