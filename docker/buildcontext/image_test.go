package buildcontext

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an image that is reused although something that it was built from has changed.
func TestTheBasesOfADockerfile(t *testing.T) {
	const unknown = "?"
	for dockerfile, want := range map[string]string{
		"FROM scratch\nADD a.tar /": "",
		"from --platform=$P go:1 as Build\nFROM \\\n alpine\nCOPY --from=build a b": "go:1 alpine",
		"FROM go AS go\nFROM go\nCOPY --from=0 a b\nCOPY --from=tool:2 a b":         "go tool:2",
		"FROM go\nRUN --mount=type=bind,from=tool,target=/t make":                   "go tool",
		"ARG V=1\nFROM go:${V}":                         unknown,
		"FROM go\nADD https://example.org/latest.tar /": unknown,
	} {
		images, known := basesOf(dockerfile)
		if !known {
			images = []string{unknown}
		}
		require.Equal(t, want, strings.Join(images, " "), dockerfile)
	}
}
