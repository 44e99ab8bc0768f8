package nemesis

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
)

func TestAListingThatOnlyTheLeaderGivesNamesTheSetting(t *testing.T) {
	listings := []membership.Request{{Node: "n1", Listed: &membership.Config{Voters: []string{"n1", "n2"}}}, {Node: "n2"}}
	_, err := agreedListing(listings, []error{nil, &cluster.RefusedError{Err: errors.New("not leader")}})
	require.ErrorContains(t, err, "not leader; every voter must list the members, unless the system declares linearizable_list")

	_, err = agreedListing(listings, []error{nil, errors.New("timeout")})
	require.EqualError(t, err, "timeout")
}
