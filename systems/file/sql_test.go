package file

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems"
)

func readSQL(t *testing.T, text string) (*System, error) {
	path := filepath.Join(t.TempDir(), "db.toml")
	require.NoError(t, os.WriteFile(path, []byte("start = ['true']\n"+text), 0o644))
	return Read(path)
}

func TestTheWorkloadSQLNeedsNoClient(t *testing.T) {
	s, err := readSQL(t, "sql = {protocol = 'mariadb', single_primary = true, password_env = 'COUP_TEST_PASSWORD'}")
	require.NoError(t, err)
	settings := systems.Settings{Workload: systems.WorkloadOf(s, "")}
	require.ErrorContains(t, s.Check(settings), "COUP_TEST_PASSWORD, which is not set")
	t.Setenv("COUP_TEST_PASSWORD", "x")
	require.NoError(t, s.Check(settings))
	require.True(t, s.Traits().Leader)
	require.Empty(t, s.Warnings())
	require.Len(t, s.MaintenanceOperations(), 5)
	require.Contains(t, s.DescribeSQL("sql-vacuum"), "OPTIMIZE TABLE coup.lists;")
}

func TestMistakesInTheSQLTableAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"client = ['true']\nworkloads = ['sql']":                  "add sql.protocol",
		"client = ['true']\nsql.protocol = 'mysql'":               `add "sql" to workloads`,
		"workloads = ['sql', 'bank']\nsql.protocol = 'mysql'":     "client is missing",
		"maintenance.x = {request = 'x'}\nsql.protocol = 'mysql'": "client is missing",
		"sql.user = 'u'": "sql.protocol: there is no SQL protocol",
		"sql = {protocol = 'mysql', level = 'x'}":    "sql.level:",
		"sql = {protocol = 'mysql', password = 'x'}": "password",
	} {
		_, err := readSQL(t, text)
		require.ErrorContains(t, err, want, text)
	}
}
