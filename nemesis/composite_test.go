package nemesis_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/fakecluster"
	"coup/nemesis"
)

func TestALaterStepDoesNotEraseAFailedOne(t *testing.T) {
	f := nemesis.Compose(fakecluster.New(3))
	f.Lasting, f.Step = true, func(context.Context) error {
		if f.Turn == 1 {
			return errors.New("the first step timed out")
		}
		return nil
	}
	f.Act(t.Context())
	f.Act(t.Context())
	require.Contains(t, f.Heal(t.Context()).Reason, "the first step timed out")
}
