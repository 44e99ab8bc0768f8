package nats

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
)

// Catches a leader that is given a term from another time or another group, which would look like two leaders in one
// term. Leadership that only JSZ reports may be older than the term.
func TestObserve(t *testing.T) {
	const ask = "$SYS.REQ.SERVER.S."
	base := map[string]string{
		"$JS.API.STREAM.CREATE": `{}`,
		ask + "JSZ":             `{"data":{"meta_cluster":{"leader":"n3"},"account_details":[{"stream_detail":[{"name":"COUP","cluster":{"leader":"n1","raft_group":"S-R3F-x"},"state":{"last_seq":7}}]}]}}`,
	}
	for name, c := range map[string]struct {
		raft string
		want record.Observation
	}{
		"it leads": {`{"data":{"APP":{"S-R3F-x":{"id":"aa","state":"LEADER","term":4,"voted_for":"aa","leader":"aa"}}}}`,
			record.Observation{Role: "leader", Leader: "n1", Term: 4, Vote: "n1"}},
		"it led a moment ago": {
			`{"data":{"APP":{"S-R3F-x":{"id":"aa","state":"FOLLOWER","term":5,"leader":"bb","peers":{"bb":{"name":"n2-1"}}}}}}`,
			record.Observation{Role: "follower", Leader: "n2", Term: 5, Unsaved: true}},
		"it campaigns, and has not voted yet": {
			`{"data":{"APP":{"S-R3F-x":{"id":"aa","state":"CANDIDATE","term":5,"voted_for":"bb","peers":{"bb":{"name":"n2-1"}}}}}}`,
			record.Observation{Role: "candidate", Term: 5, Unsaved: true}},
		"a term of another group": {`{"data":{"APP":{"C-R3F-y":{"id":"aa","state":"LEADER","term":9}}}}`,
			record.Observation{Role: "leader", Leader: "n1", Unsaved: true}},
		"a server that tells none": {"nobody", record.Observation{Role: "leader", Leader: "n1", Unsaved: true}},
	} {
		t.Run(name, func(t *testing.T) {
			answers := maps.Clone(base)
			answers[ask+"RAFTZ"] = c.raft
			node := cluster.Node{ID: "n1", ClientURL: serve(t, answers)}
			connection, err := System{}.Connect(systems.Settings{}, func() []cluster.Node { return []cluster.Node{node} })
			require.NoError(t, err)
			defer connection.Close()
			c.want.Node, c.want.Commit, c.want.Applied = "n1", 7, 7
			require.Equal(t, c.want, connection.Observe(t.Context(), node))
		})
	}
}
