package forgotten

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"coup/nemesis/catalogue"
)

func TestEveryFaultDeclaresItsEffect(t *testing.T) {
	for _, f := range catalogue.Every() {
		effect := f.Declared()
		assert.NotEmpty(t, effect.Files, "%s: set Effect.Files", f.Name)
		assert.NoError(t, effect.Validate(), f.Name)
	}
}
