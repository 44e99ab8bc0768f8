package builtin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems"
)

// Catches a product whose default run never makes it do any maintenance.
func TestEveryProductDeclaresMaintenance(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	declares := map[string]bool{}
	for _, setting := range Every() {
		s, err := Find(setting.Name)
		require.NoError(t, err)
		require.NoError(t, systems.CheckMaintenance(s), setting.Name)
		product, _, _ := strings.Cut(setting.Name, "/")
		provider, is := s.(systems.MaintenanceProvider)
		declares[product] = declares[product] || is && len(provider.MaintenanceOperations()) > 0
	}
	for product, does := range declares {
		require.True(t, does, product)
	}
}
