package command

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
	"coup/internal/spec"
)

func TestEveryFlagOfATestHasARole(t *testing.T) {
	a := testApp()
	replay := a.newBisect().Flags()
	for _, cmd := range []*cobra.Command{a.newRun(), a.newVerify(), a.newSoak(), a.newSweep(), a.newBatch()} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			role := spec.RoleOf(f.Name)
			require.NotZero(t, role, "add --%s to internal/spec/settings.go", f.Name)
			takesNoValue := spec.Parse([]string{"--" + f.Name, "next"}).Value(f.Name) == "true"
			require.Equal(t, f.NoOptDefVal != "", takesNoValue, f.Name)
			if role&spec.Replayed != 0 {
				require.NotNil(t, replay.Lookup(f.Name), f.Name)
			}
		})
	}
}

// spellings has, for some settings, several meanings with several spellings each. Words are separated by |.
var spellings = [][][]string{
	{{"", "--consistency=linearizable", "--Consistency|Linearizable"},
		{"--consistency=stale-reads=60s,failover-loss", "--consistency|failover-loss,stale-reads=1m"}},
	{{"", "--lose-unsynced", "--lose_unsynced=1"}, {"--lose-unsynced=false"}, {"--lose-unsynced=XFS", "--lose-unsynced=xfs"}},
	{{"", "--isolation=strict-serializable", "--isolation=external-consistency"},
		{"--isolation=read-committed", "--isolation|READ_COMMITTED"}},
	{{"--system=a.toml", "--system|./x/../a.toml"}, {"--system=my b.toml"}},
	{{""}, {"--binary=bin/x", "--Binary|./bin/x"}},
	{{"--duration=90s", "--duration=1s|--duration|1m30s"}, {"--duration=1m"}},
	{{"", "--concurrency=10"}, {"--concurrency=3"}},
	{{"", "--op-timeout=1500ms"}, {"--op-timeout=1s"}},
	{{"--rate=100", "--rate=1e2"}, {"--rate=100.5"}},
	{{"--seed=16", "--seed|0x10"}, {"--seed=18446744073709551615"}, {"--seed=18446744073709551614"}},
	{{"", "--hosts="}, {"--hosts=a,b", "--hosts|a|--hosts=b"}, {`--hosts="a,b"`}},
	{{""}, {"--node-flag=--a,--b", "--node-flag|--a,--b"}, {"--node-flag=--a|--node-flag=--b"}},
}

func TestEquivalentSpellingsHaveOneKey(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	parse := func(words []string) spec.Spec {
		cmd := testApp().newRun()
		acceptVariants(cmd)
		require.NoError(t, cmd.ParseFlags(words[1:]))
		return specOf(cmd)
	}
	spell := func(meanings []int) []string {
		words := []string{"run"}
		for _, i := range dice.Perm(len(spellings)) {
			all := spellings[i][meanings[i]]
			words = append(words, strings.FieldsFunc(all[dice.IntN(len(all))], func(r rune) bool { return r == '|' })...)
		}
		return words
	}
	for range 200 {
		var meanings []int
		for _, setting := range spellings {
			meanings = append(meanings, dice.IntN(len(setting)))
		}
		s := parse(spell(meanings))
		stored := spell(meanings)
		require.True(t, s.Equal(spec.Parse(stored)), "%q and %q", s.Args(), stored)
		require.Equal(t, s.Key(), parse(s.Args()).Key())
		require.Equal(t, s.Key(), spec.Parse(s.Args()).Key())

		i := dice.IntN(len(spellings))
		meanings[i] = (meanings[i] + 1) % len(spellings[i])
		other := spell(meanings)
		require.False(t, s.Equal(spec.Parse(other)), "%q and %q", s.Args(), other)
	}
}

func TestTheDefaultsOfTheClientsAreThoseOfTheFlags(t *testing.T) {
	a := testApp()
	for _, cmd := range []*cobra.Command{a.newRun(), a.newVerify(), a.newSoak(), a.newSweep()} {
		for _, name := range []string{"concurrency", "keys", "op-timeout"} {
			if f := cmd.Flags().Lookup(name); f != nil {
				plain := spec.New(cmd.Name())
				require.True(t, plain.Equal(plain.With(name, f.DefValue)), "%s --%s", cmd.Name(), name)
			}
		}
	}
}

func TestTheKeyOfASubjectIsAsReleaseEightStoredIt(t *testing.T) {
	s := spec.Parse(strings.Fields("run --binary x --node-flag=-a,b --node-flag=-c --reads lease --nodes 3 --env sim"))
	require.Equal(t, spec.Key{`--node-flag=["-a,b",-c]`, "--reads=lease", "--binary", "--env=sim"}, s.SubjectKey())
}

func TestASweepPassesOnTheSettingsOfARunOrNamesThem(t *testing.T) {
	for line, problem := range map[string]string{
		"sweep --system=etcd --duration=-1s":     "--duration: ",
		"sweep --system=etcd --ops=900 --rate=5": "--ops cannot",
		"sweep --consistency=stale-reads":        "--consistency: in a sweep of raftnode",
		"soak --op-timeout=-1s":                  "--op-timeout: ",
	} {
		require.ErrorContains(t, testApp().checkCells(t.Context(), []batch.Cell{{Command: strings.Fields(line)}}), problem)
	}
}

func TestAShardMaySpellOutDefaults(t *testing.T) {
	t.Setenv("GOGC", "100") // otherwise the sweep tunes the garbage collector for later tests too
	run := func(flags string) string {
		results := t.TempDir()
		words := strings.Fields("sweep --first 1 --seeds 2 --ops 100 " + flags)
		_, text := runCommandLine(t, append(words, "--results", results)...)
		require.DirExists(t, filepath.Join(results, shard.Dir), text)
		return results
	}
	first := run("--shard 1/2")
	for flags, want := range map[string]int{
		"--env sim --faults all --nodes 3-7 --budget 0s --system raftnode": 2,
		"--env sim --faults none": 1,
	} {
		all, _, err := shard.Read([]string{first, run("--shard 2/2 " + flags)})
		require.NoError(t, err)
		require.Len(t, all, want, flags)
	}
}

func TestASweepAndASoakTakeEachSettingOfARunOrSayWhyNot(t *testing.T) {
	root, _ := testApp().newRoot()
	for _, command := range []string{"sweep", "soak"} {
		cmd, _, err := root.Find([]string{command})
		require.NoError(t, err)
		testApp().newRun().Flags().VisitAll(func(f *pflag.Flag) {
			if cmd.Flags().Lookup(f.Name) == nil {
				cell := batch.Cell{Command: spec.New(command).With(f.Name, f.DefValue).Args()}
				require.Regexp(t, "--"+f.Name+": .*: .*use ", testApp().checkCells(t.Context(), []batch.Cell{cell}))
			}
		})
	}
	a := testApp()
	a.OnlyValidate = true
	root, _ = a.newRoot()
	root.SetArgs(strings.Fields("soak --keys 3 --warm-up 2s"))
	require.ErrorIs(t, root.Execute(), errValidated)
	require.Equal(t, 3, a.parsed.Options.Keys)
	require.Equal(t, 2*time.Second, a.parsed.Options.WarmUp)
}

func TestACellMaySpellOutTheDefaultsOfItsCommandAndItsSystem(t *testing.T) {
	t.Chdir(t.TempDir())
	put(t, "store.toml", "client = ['false']\nstart = ['sh', '{port}', '{data}']\nnodes = 3")
	for _, c := range []struct {
		line, more string
		same       bool
	}{
		{"run", "--nodes=5 --faults=default --env=auto --workload=register --system=raftnode", true},
		{"run", "--nodes=3", false},
		{"run", "--faults=all", false},
		{"run", "--env=sim", false},
		{"run --overlap", "--faults=all", true},
		{"run --overlap", "--faults=default", false},
		{"run --system=store.toml", "--nodes=3", true},
		{"soak --overlap", "--faults=" + soakFaults, true},
		{"sweep", "--nodes=3-7 --faults=all --env=sim", true},
		{"sweep", "--nodes=3-5", false},
		{"sweep --system=store.toml", "--nodes=3 --faults=default --env=auto", true},
	} {
		cells := []batch.Cell{{Command: strings.Fields(c.line)}, {Command: strings.Fields(c.line + " " + c.more)}}
		require.NoError(t, testApp().checkCells(t.Context(), cells))
		omitted, spelled := spec.Parse(cells[0].Command), spec.Parse(cells[1].Command)
		for _, cell := range cells {
			require.Equal(t, c.same, omitted.EqualFor(spelled, cell.Subject.Implied()), "%s %s", c.line, c.more)
		}
	}
}
