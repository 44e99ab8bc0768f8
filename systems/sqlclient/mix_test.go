package sqlclient

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/workload/sqlspec"
)

func transactionOn(s session) *transaction {
	return &transaction{config: &Config{Protocol: PostgreSQL}, session: s,
		random: rand.New(rand.NewPCG(1, 1))}
}

func TestOneSeedCombinesEveryPairOfSpellings(t *testing.T) {
	var mixes []mix
	for n := range uint64(500) {
		mixes = append(mixes, mixOf(1, n*mixLength))
	}
	for _, a := range spellings {
		for _, b := range spellings {
			require.True(t, slices.ContainsFunc(mixes, func(m mix) bool { return m.selects(a.name) && m.selects(b.name) }),
				"%s, %s", a.name, b.name)
		}
	}
}

func TestOrderedReadsCheckTheirOrder(t *testing.T) {
	rows := [][]string{{"k1", "1", ""}, {"k2", "2", ""}}
	if idOf("k1") > idOf("k2") {
		slices.Reverse(rows)
	}
	for _, p := range scanPaths(PostgreSQL)[:2] {
		read := transactionOn(cannedSession{text: "ORDER BY", rows: slices.Clone(rows)})
		require.Equal(t, [][]string{{"k2", "2"}}, read.readThrough(p, "k, v", "k2", "").rows)
		if p.order == ascending {
			require.NoError(t, read.err)
		} else {
			require.ErrorContains(t, read.err, "out of order")
		}
	}
}

func TestAnAddressMustLeadToItsRow(t *testing.T) {
	read := transactionOn(cannedSession{text: "SELECT ctid", rows: [][]string{{"(9,0)"}}})
	selectByAddress(read, row{key: "k1", content: "k, v"})
	require.ErrorContains(t, read.err, "an address at which its row does not exist")
}

// A losingSession has one row, until a CLUSTER.
type losingSession struct{ cannedSession }

func (s *losingSession) run(_ context.Context, sql string) (result, error) {
	if strings.Contains(sql, "CLUSTER") {
		s.rows = nil
	}
	return s.result, nil
}

func TestInlineChangesMustPreserveOwnWrites(t *testing.T) {
	for _, change := range inlineChanges {
		writer := transactionOn(&losingSession{cannedSession{rows: [][]string{{"k1/1"}}}})
		writer.written = map[string]int64{"k1/1": sqlspec.Inserted}
		writer.changeInline(tableOf("k1/1"), change)
		require.Equal(t, strings.Contains(change, "CLUSTER"), writer.err != nil, change)
	}
}

func TestUpdatesOutsideOfTheHistoryMustTakeEffect(t *testing.T) {
	for _, update := range []func(*transaction, row){(*transaction).increment,
		func(t *transaction, r row) { togglePayload(t, r) }} {
		writer := transactionOn(cannedSession{count: 1, rows: [][]string{{"7"}}})
		update(writer, row{key: "k1/1"})
		require.ErrorContains(t, writer.err, "did not see its own write")
	}
}

func TestOnlyNarrowMixesUseARarePath(t *testing.T) {
	read := transactionOn(nil)
	read.features = &features{paths: map[string][]path{"": {{table: "items", rare: true}}}}
	for read.mix = range mix(2) {
		require.Equal(t, read.mix != 0, read.choosePath("items", func(path) bool { return true }).rare)
	}
}
