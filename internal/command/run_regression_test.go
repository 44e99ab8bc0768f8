package command

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARunAdoptsTheSettingsOfItsScriptUnlessFlagsOverrideThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.script")
	require.NoError(t, os.WriteFile(path, []byte("#: version 1\n"+
		"#: settings --duration=40s --nodes=3 --keys=2 --workload=set --node-flag=-a --node-flag=-b\ncrash all"), 0o644))
	a := newApp("coup", nil)
	a.OnlyValidate = true
	root, _ := a.newRoot()
	root.SetArgs([]string{"run", "--faults", "script=" + path, "--keys", "4", "--nodes", "3"})
	require.ErrorIs(t, root.Execute(), errValidated)
	o := a.parsed.Options
	require.Equal(t, []any{40 * time.Second, 3, 4, "set", []string{"-a", "-b"}, []string{"--keys"}},
		[]any{o.Duration, o.Nodes, o.Keys, o.Workload, o.NodeFlags, o.Regression.Overridden})
}
