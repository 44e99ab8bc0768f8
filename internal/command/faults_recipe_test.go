package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARecipeIsDescribedByItsFaults(t *testing.T) {
	recipe, found := namedRecipe([]string{"growth"})
	require.True(t, found)
	require.Equal(t, []string{"1 to 3", "3 to 5", "5 to 7", "7 to 3"}, describeRecipe(recipe).Steps)
	_, found = namedRecipe([]string{"rolling-restart"})
	require.False(t, found, "a fault of the same name comes first")
}
