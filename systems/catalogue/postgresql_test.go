package catalogue

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// failingDriver runs the PostgreSQL client on a driver whose statements fail, and prints what the client raises.
const failingDriver = `
import runpy, sys
from unittest import mock
sys.path.insert(0, "../file/python")
import coup
driver = sys.modules["psycopg2"] = sys.modules["psycopg2.errors"] = mock.Mock(Error=OSError)
for name in "DeadlockDetected", "SerializationFailure", "UndefinedTable", "UniqueViolation", "DiskFull":
    setattr(driver, name, type(name, (OSError,), {}))
coup.serve = mock.Mock()
server = runpy.run_path("postgresql/client.py")["Server"]("", 0)
for error in driver.UndefinedTable, driver.DiskFull:
    server.connection.cursor().execute.side_effect = error
    try:
        server.txn([["r", "k", None]])
    except Exception as raised:
        print(type(raised).__name__)
`

// Catches a missing table that is retried like any failed request.
func TestAMissingPostgreSQLTableIsImpossible(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no python3")
	}
	out, err := exec.Command("python3", "-B", "-c", failingDriver, "serializable").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "Impossible\nRefused\n", string(out))
}
