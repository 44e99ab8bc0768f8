package player

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/script"
)

func TestEveryFormOfStepHasAPrimitive(t *testing.T) {
	for _, form := range script.Forms {
		assert.NotNil(t, handlers[form].take, form)
	}
	assert.Len(t, handlers, len(script.Forms))
}

func TestCleanMajority(t *testing.T) {
	nodes := []string{"a", "b", "c", "d", "e"}
	for name, test := range map[string]struct {
		running []string
		cut     []cluster.Link
		want    []string
	}{
		"whole":               {nodes, nil, nodes},
		"minority apart":      {nodes, nemesis.Between(nodes[:2], nodes[2:]), nodes[2:]},
		"minority down":       {nodes[:3], nemesis.Between(nodes[3:], nodes[:1]), nodes[:3]},
		"too few run":         {nodes[:2], nil, nil},
		"one down, two apart": {nodes[:4], nemesis.Between(nodes[:2], nodes[2:]), nil},
		"bridge":              {nodes, nemesis.Between(nodes[:2], nodes[3:]), nil},
		"one way":             {nodes, nemesis.Towards(nodes[1:], nodes[:1]), nil},
	} {
		assert.Equal(t, test.want, cleanMajority(test.running, test.cut, func(side []string) bool { return len(side) > 2 }),
			name)
	}
}
