package register

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a value that is lost or kept twice when the list overflows into the map.
func TestAValueTableBehavesLikeAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var table valueTable
	want := map[history.Value]*written{}
	for i := range 5000 {
		var value history.Value = history.Int(r.IntN(4 * maxListed))
		if r.IntN(10) == 0 {
			value = history.Text(strconv.Itoa(r.IntN(10)))
		}
		switch choice := r.IntN(200); {
		case choice == 0:
			even := func(w *written) bool { return w.number%2 == 0 }
			table.deleteFunc(even)
			maps.DeleteFunc(want, func(_ history.Value, w *written) bool { return even(w) })
		case choice < 50:
			table.delete(value)
			delete(want, value)
		default:
			want[value] = &written{number: int32(i)}
			table.set(value, want[value])
		}
		require.True(t, want[value] == table.get(value))
		require.Equal(t, len(want), table.len())
	}
	require.Equal(t, want, maps.Collect(table.all()))
}
