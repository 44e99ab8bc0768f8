package docker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches labels that make docker-compose 1 drop the other settings of a network or volume.
func TestLabelsReplaceNoSettings(t *testing.T) {
	type m = map[string]any
	f := composeFile{Version: "3.8", Services: m{"store": m{"image": "redis:7"}},
		Networks: m{"inner": m{"internal": true}, "outer": nil},
		Volumes:  m{"data": m{"name": "shop-data", "labels": m{"mine": "yes"}}, "old": m{"external": true}}}
	ours := map[string]string{"run": "r"}
	require.Equal(t, composeFile{Version: "3.8", Services: m{"store": m{"labels": ours}},
		Networks: m{"inner": m{"internal": true, "labels": m{"run": "r"}}, "outer": m{"labels": m{"run": "r"}},
			"default": m{"labels": m{"run": "r"}}},
		Volumes: m{"data": m{"name": "shop-data", "labels": m{"mine": "yes", "run": "r"}}}}, f.labelOverride(ours))
}
