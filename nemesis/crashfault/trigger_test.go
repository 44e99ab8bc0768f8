package crashfault_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

// stopping is a cluster whose shutdowns reach no crash point, and return err.
type stopping struct {
	*greeting
	err error
}

func (c stopping) Stop(ctx context.Context, node string) error {
	return errors.Join(c.err, c.Kill(ctx, node))
}

func (stopping) Ask(context.Context, string) (nemesis.Standing, error) {
	return nemesis.Standing{Leader: "n1"}, nil
}

func TestTheStopTriggerRecordsItsResult(t *testing.T) {
	search, _ := catalogue.Find(crashfault.SearchName)
	search, err := search.Value.With("stop")
	require.NoError(t, err)
	for _, hung := range []error{nil, faultspec.HungShutdown(time.Second, "TERM")} {
		synctest.Test(t, func(t *testing.T) {
			c := stopping{newGreeting(), hung}
			_, outcome := search.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
			require.Equal(t, hung != nil, outcome.ShutdownHung(), outcome.Reason)
			require.Equal(t, hung == nil, outcome.CleanShutdown, outcome.Reason)
		})
	}
}
