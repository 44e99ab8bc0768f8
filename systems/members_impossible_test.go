package systems

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis/witness"
)

// Catches an impossible listing that is retried like a failed request, and a stale one that is called impossible.
func TestImpossibleListingsAreWitnessed(t *testing.T) {
	for name, c := range map[string]struct {
		voters, learners         string
		err                      error
		linearizable, impossible bool
	}{
		"correct":                      {voters: "n1", learners: "n2"},
		"timeout":                      {err: context.DeadlineExceeded},
		"declared by the client":       {err: Impossible(errors.New("no cluster")), impossible: true},
		"a voter twice":                {voters: "n1 n2 n1", impossible: true},
		"a learner twice":              {voters: "n1", learners: "n2 n2", impossible: true},
		"both roles, from two queries": {voters: "n1 n2", learners: "n2"},
		"both roles at once":           {voters: "n1 n2", learners: "n2", linearizable: true, impossible: true},
	} {
		api := Membership{LinearizableList: c.linearizable,
			List: func(context.Context, cluster.Node) ([]string, []string, error) {
				return strings.Fields(c.voters), strings.Fields(c.learners), c.err
			}}
		var w witness.Witness
		nodes := []cluster.Node{{ID: "n1", ClientURL: "http://127.0.0.1"}, {ID: "n2"}}
		_, _ = api.Administer(nodes).Members(w.Attach(t.Context()), "n1", true)
		require.Equal(t, c.impossible, w.Seen() != "", name)
	}
}
