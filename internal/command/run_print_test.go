package command

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/command/scaffold"
	"coup/internal/command/terminal"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems/file"
	"coup/systems/raftnode"
)

func TestOnlyADryRunListsManyFaults(t *testing.T) {
	plan := func(arguments ...string) string {
		f := testApp().newRunFlags()
		cmd := f.command()
		require.NoError(t, cmd.ParseFlags(arguments))
		all := catalogue.Every()
		f.Options.Faults = nemesis.Names(all[:20])
		for _, fault := range all[20:40] {
			f.Skipped = append(f.Skipped, catalogue.LeftOut{Fault: fault, Reason: os.ErrPermission})
		}
		var out strings.Builder
		printer := terminal.New(os.Stdout, "coup")
		printer.Out = &out
		printHeader(printer, cmd, f.Options, "")
		f.limits(printer)
		return out.String()
	}
	short := plan()
	require.Contains(t, short, "faults: 20 fault types (--dry-run lists them)")
	require.Contains(t, short, "skipped: 20 fault types")
	require.LessOrEqual(t, strings.Count(short, "\n"), 6, short)
	long := strings.Join(strings.Fields(plan("--dry-run")), " ")
	require.Contains(t, long, os.ErrPermission.Error())
	for _, name := range nemesis.Names(catalogue.Every()[:40]) {
		require.Contains(t, long, name)
	}
}

func TestAFileSystemWithoutPowerLossGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("store.toml", []byte("start = ['a']\nclient = ['b']\nfile_system = 'xfs'"), 0o644))
	system, err := file.Read("store.toml")
	require.NoError(t, err)
	for _, loses := range []bool{false, true} {
		f := testApp().newRunFlags()
		f.System, f.Options.LoseUnsynced = system, loses
		var out strings.Builder
		f.limits(&terminal.Terminal{Out: &out, Width: func() int { return 80 }})
		require.Equal(t, !loses, strings.Contains(out.String(), `file_system = "xfs" has no effect`), out.String())
	}
}

func TestAProgramWithItsOwnSystemIgnoresTheLocalFile(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(scaffold.SystemFile, []byte("not a system file"), 0o644))
	a := testApp()
	a.Own = raftnode.System{}
	require.Zero(t, a.execute([]string{"run", "--env", "sim", "--dry-run"}))
}
