package launch

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/command/testbed"
)

// Catches a soak that is resumed under a declaration that its earlier windows did not have.
func TestDeclarationsChangeTheDigestOfTheRules(t *testing.T) {
	const common = "nodes = 3\nstart = ['sh']\nport = 5000\nclient = ['sh']\n"
	r := Run{Testbed: new(testbed.Testbed)}
	digests := []string{""}
	for _, line := range []string{"", "witnesses = ['n3']", "quorum_loss_exit = 'no quorum'", "failover = '3s'"} {
		path := filepath.Join(t.TempDir(), "store.toml")
		require.NoError(t, os.WriteFile(path, []byte(common+line), 0o644))
		digest := r.rulesOf(path, nil)
		require.NotContains(t, digests, digest, line)
		digests = append(digests, digest)
	}
}
