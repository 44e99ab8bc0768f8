package secret

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheSecretsOfACommandAreMaskedAndRestored(t *testing.T) {
	const value = "Zq7-made-up"
	for _, command := range [][]string{{"kv", "--requirepass", value}, {"--token=" + value}, {"-api-key", value},
		{"sh", "-c", `exec kv --masterauth "` + value + `"; true`}, {"env", "API_TOKEN=" + value, "kv"}} {
		withVariables(t)
		AddCommand(command...)
		require.Equal(t, "got "+Mask, Redact("got "+value), command)
		restored, err := Restore(Named("--token=" + value))
		require.NoError(t, err)
		require.Equal(t, "--token="+value, restored)
	}
	withVariables(t, "REDIS_ARGS=--port 1 --requirepass "+value)
	require.Equal(t, Mask, Redact(value))
}

func TestTheOtherWordsOfACommandStay(t *testing.T) {
	withVariables(t)
	AddCommand(Words(`kv --requirepass leader --no-password database-1 --token --listen-port-1 --sort-key created_at_1 ` +
		`--initial-cluster-token etcd-cluster-1 --token-file web-1.token --secret $(read-secret-1) --password`)...)
	const text = "leader database-1 --listen-port-1 created_at_1 etcd-cluster-1 web-1.token $(read-secret-1)"
	require.Equal(t, text, Redact(text))
	require.Equal(t, "--requirepass "+Mask, Redact("--requirepass leader"))
}
