package turns

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryNodeGetsATurnUntilOneSucceeds(t *testing.T) {
	var q Queue
	nodes := []string{"n2", "n1", "n3"}
	var asked []string
	for range 5 {
		node := q.Order(nodes)[0]
		asked = append(asked, node)
		q.Record(node, errors.New("internal error"))
	}
	require.Equal(t, []string{"n2", "n1", "n3", "n2", "n1"}, asked)
	q.Record("n3", nil)
	require.Equal(t, nodes, q.Order(nodes))
}
