package store

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// This test also relies on the race detector: Pebble may return at the very moment when one of its goroutines fails.
func TestAnOpeningEndsWithItsFirstFailure(t *testing.T) {
	full, another := errors.New("no space left on device"), errors.New("closed")
	for range 50 {
		var o opening
		db, err := o.wait(func() (*pebble.DB, error) {
			go o.fail(full)
			<-o.told
			return nil, another
		})
		require.Nil(t, db)
		require.Equal(t, full, err)
	}
}
