package batch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a profile whose lists are multiplied out until memory runs out.
func TestTheExpansionOfAProfileIsLimited(t *testing.T) {
	cell := func(lists int) string {
		text := "[[cells]]\ncommand = 'run'\n"
		for i := range lists {
			text += fmt.Sprintf("flag%d = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]\n", i)
		}
		return text
	}
	p, err := Read("p", []byte("budget = '1h'\n"+cell(4)))
	require.NoError(t, err)
	require.Len(t, p.Cells, maxCells)
	for _, cells := range []string{cell(30), cell(4) + cell(0)} {
		_, err = Read("p", []byte("budget = '1h'\n"+cells))
		require.ErrorIs(t, err, errTooManyCells)
	}
	_, err = Read("p", []byte("budget = '1h'\n"+cell(4)+"z = '"+strings.Repeat("x", 1<<20)+"'"))
	require.ErrorContains(t, err, "a cell is limited to")
}
