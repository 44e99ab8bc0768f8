package compose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/secret"
)

func TestTheSecretsOfCommandsAreKnown(t *testing.T) {
	parse(t, `
services:
  a: {command: [kv, --requirepass, made-up-1], build: {args: {NPM_TOKEN: made-up-2}}}
  b: {entrypoint: "kv --token 'made-up$$3'", healthcheck: {test: [CMD-SHELL, ping --pass made-up-4]}}`).addSecrets()
	require.Equal(t, "* * * *", secret.Replace("made-up-1 made-up-2 made-up$3 made-up-4", "*"))
}
