package rundir

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheSubjectOfAWindowIsNotTheNameOfItsDirectory(t *testing.T) {
	require.Equal(t, "verify", Info{Name: "verify"}.Subject())
	require.Equal(t, "window 7 of a soak", Info{Name: "windows", Window: &Window{Number: 7}}.Subject())
}
