package exits

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a new map that Clone omits, which two goroutines would then share.
func TestCloneSharesNoMap(t *testing.T) {
	original := newLives()
	clone := reflect.ValueOf(original.Clone())
	for field, value := range reflect.ValueOf(original).Fields() {
		if value.Kind() == reflect.Map && !value.IsNil() {
			require.NotEqual(t, value.Pointer(), clone.FieldByName(field.Name).Pointer(), field.Name)
		}
	}
}
