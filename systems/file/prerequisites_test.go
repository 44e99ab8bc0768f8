package file

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneCommandInstallsEverythingThatIsMissing(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"store.toml": `start = ["no-such-server"]
needs = ["sh", "no-such-tool"]
packages = ["store-server"]
client = ["/no/such/python3", "client.py"]`,
		"client.py": "import json\nimport pymysql\nfrom pymysql.constants import ER\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	s, err := Read(filepath.Join(dir, "store.toml"))
	require.NoError(t, err)
	const all = "apt-get install store-server python3 python3-pymysql"
	require.ErrorContains(t, s.Missing(t.Context(), true), "needs no-such-server, no-such-tool, /no/such/python3, "+
		"the Python module pymysql, which this machine lacks; on Debian or Ubuntu, run: "+all)
	require.ErrorContains(t, s.Missing(t.Context(), false), "apt-get install python3 python3-pymysql")
	require.ErrorContains(t, s.Unpack(), all)
	_, err = s.Program(t.Context(), "")
	require.ErrorContains(t, err, all)
}
