package raftnode

//lint:file-ignore SA1019 This file tests that deprecated names keep working.

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeprecatedNamesKeepWorking(t *testing.T) {
	require.True(t, System{}.Traits().Orders)
}
