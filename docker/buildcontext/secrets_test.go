package buildcontext_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/docker/buildcontext"
	"coup/internal/secret"
)

func TestTheSecretsOfADockerfileAreKnownBeforeItsBuild(t *testing.T) {
	_, err := buildcontext.Read(t.Context(), nil, t.TempDir(), "", `FROM scratch
ENV MODE=made-up-0 \
    API_TOKEN="made up 1"
env DB_PASSWORD made-up-2
ARG NPM_TOKEN=made-up-3
CMD ["kv", "--requirepass", "made-up-4"]`)
	require.NoError(t, err)
	require.Equal(t, "made-up-0 * * * *", secret.Replace("made-up-0 made up 1 made-up-2 made-up-3 made-up-4", "*"))
}
