package reconfig

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
)

func TestFollowersMayFailToListOnlyIfTheLeaderAloneLists(t *testing.T) {
	voters := &membership.Config{Voters: []string{"n1", "n2"}}
	listings, refusal := []membership.Request{{Node: "n1", Listed: voters}, {Node: "n2"}}, errors.New("not leader")
	_, err := agreedListing(listings, []error{nil, refusal}, false)
	require.ErrorIs(t, err, refusal)
	_, err = agreedListing(listings, []error{nil, refusal}, true)
	require.NoError(t, err)
	_, err = agreedListing(listings, []error{nil, errPending}, true)
	require.ErrorIs(t, err, errPending)
	listings[1].Listed = &membership.Config{Voters: []string{"n1", "n2", "n3"}}
	_, err = agreedListing(listings, []error{nil, nil}, true)
	require.ErrorContains(t, err, "but n2 lists", "two leaders must agree")
}
