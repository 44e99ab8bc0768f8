package file

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

const varying = `start = ["sh", "--every={vary.snapshot-every}"]
client = ["sh"]
environment = { PREVOTE = "{vary.pre_vote}" }
files = { "a.conf" = "mode {vary.mode}" }
[vary]
`

func TestAClusterGetsItsChoicesInCommandsVariablesAndFiles(t *testing.T) {
	s, err := Read(write(t, varying+"snapshot-every = [10000, 50]\npre_vote = [true, false]\nmode = ['a b', '{id}']"))
	require.NoError(t, err)
	var l cluster.Launch
	l.Choices = []string{"snapshot-every=50", "mode={id}"}
	p, err := s.Process(l)
	require.NoError(t, err)
	require.Equal(t, []string{"--every=50"}, p.Arguments)
	require.Equal(t, []string{"PREVOTE=true"}, p.Environment)
	require.Equal(t, "mode {id}", string(p.Files["a.conf"]))
	require.Equal(t, []string{"10000", "50"}, s.Traits().Variations["snapshot-every"])
}

func TestMistakesInVaryAreRefused(t *testing.T) {
	const others = "pre_vote = [true]\nmode = ['a']\n"
	for text, want := range map[string]string{
		"":                                  "unknown placeholder {vary.snapshot-every}",
		"snapshot-every = []":               "list its values",
		"snapshot-every = [0.5]":            "put it in quotation marks",
		"snapshot-every = 50":               "snapshot-every",
		"snapshot-every = [1]\nbatch = [1]": "vary.batch has no effect",
		"snapshot-every = [1]\nBatch = [1]": "not a valid name",
	} {
		_, err := Read(write(t, varying+others+text))
		require.ErrorContains(t, err, want, text)
	}
}
