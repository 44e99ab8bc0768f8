package etcd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
)

// A hashedMember has at least one key, and records the revisions at which it is read.
type hashedMember struct {
	revision, compacted, version uint64
	read                         []uint64
	extra                        int    // keys before the last one
	value                        string // of the last key
}

func (m *hashedMember) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if bytes.Contains(body, []byte("count_only")) {
		fmt.Fprintf(w, `{"header":{"revision":"%d"}}`, m.revision)
		return
	}
	switch r.URL.Path {
	case "/debug/vars":
		fmt.Fprint(w, `{"raft.status":{"id":"cd","term":1,"raftState":"StateFollower"}}`)
	case "/v3/maintenance/status":
		fmt.Fprintf(w, `{"header":{"revision":"%d"},"raftIndex":"900","raftAppliedIndex":"900"}`, m.revision)
	default:
		var request struct {
			Key             []byte
			Revision, Limit number
			Serializable    bool
		}
		_ = json.Unmarshal(body, &request)
		m.read = append(m.read, uint64(request.Revision))
		if !request.Serializable || uint64(request.Revision) < m.compacted {
			w.WriteHeader(http.StatusBadRequest)
		}
		var page []object
		for i := range m.extra + 1 {
			if key := fmt.Sprintf("k%05d", i); key >= string(request.Key) {
				page = append(page, object{"key": []byte(key), "version": number(m.version)})
			}
		}
		page[len(page)-1]["value"] = []byte(m.value)
		limit := min(len(page), int(request.Limit))
		_ = json.NewEncoder(w).Encode(object{"kvs": page[:limit], "more": limit < len(page)})
	}
}

// observer returns a function that observes the member at a revision.
func (m *hashedMember) observer(t *testing.T, name string) func(revision uint64) record.Observation {
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	connection, err := System{}.Connect(systems.Settings{}, nil)
	require.NoError(t, err)
	t.Cleanup(connection.Close)
	return func(revision uint64) record.Observation {
		m.revision = revision
		return connection.Observe(t.Context(), cluster.Node{ID: name, ClientURL: server.URL})
	}
}

func TestMembersAreHashedAtCommonRevisions(t *testing.T) {
	member := &hashedMember{}
	observe := member.observer(t, "n1")
	var positions []uint64
	for _, revision := range []uint64{100, 300, 400, 400, 400, 450, 600} {
		positions = append(positions, observe(revision).HashPosition())
	}
	require.Equal(t, []uint64{0, 256, 256, 400, 400, 400, 512}, positions)
	require.Equal(t, []uint64{256, 400, 512}, member.read, "each revision is read once")

	member.compacted = 790
	compacted := observe(800)
	require.Empty(t, compacted.Error)
	require.Zero(t, compacted.HashPosition())
}

// Catches a member that is never compared again after a request to remove it has failed.
func TestAMemberThatWasToBeRemovedIsStillHashed(t *testing.T) {
	removalSent.Store("cd", true)
	defer removalSent.Delete("cd")
	observe := new(hashedMember).observer(t, "n1")
	observe(400)
	require.EqualValues(t, 400, observe(400).HashPosition())
}

func TestMembersThatDifferUnderLoadAreReported(t *testing.T) {
	first := (&hashedMember{version: 3}).observer(t, "n1")(300)
	equal := (&hashedMember{version: 3}).observer(t, "n2")(310)
	different := (&hashedMember{version: 2}).observer(t, "n3")(320)
	require.Empty(t, raftstate.States([]record.Observation{first, equal}).Broken)
	require.Len(t, raftstate.States([]record.Observation{first, different}).Broken, 1)
}

func TestTheHashCoversEveryValue(t *testing.T) {
	scanned := func(name, value string, revisions ...uint64) (o record.Observation) {
		observe := (&hashedMember{extra: 2 * maxPage, value: value}).observer(t, name)
		for _, revision := range revisions {
			require.Zero(t, o.HashPosition(), "a part of the keys is no hash")
			o = observe(revision)
		}
		require.EqualValues(t, 256, o.HashPosition())
		return o
	}
	underLoad := scanned("n1", "right", 256, 400, 600)
	require.Equal(t, underLoad.State, scanned("n2", "right", 256, 256).State)
	require.NotEqual(t, underLoad.State, scanned("n3", "wrong", 256, 256).State)
}
