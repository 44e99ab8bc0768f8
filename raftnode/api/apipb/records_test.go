package apipb

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
)

func at[T any](v T) *T { return &v }

// Catches a field whose encoding differs from api.proto. The expected bytes are what protoc's generated code produces
// for the same values.
func TestRecordsAreAsTheService(t *testing.T) {
	asked := Requests{Requests: []Request{{}, {
		Id: 1, Op: Op_WRITE, Key: "3", Value: "4", Expect: "5", Consistency: Consistency_STALE, Session: 7, Sequence: 8,
		Acked: 9, TtlMs: 10,
		Search: &Search{Prefix: "1", From: "2", To: "3", Limit: 4, Listing: 5, AfterKey: "6", After: 7},
		Transaction: &api.TransactionRequest{
			If: []api.Condition{{Key: "1", Revision: at(uint64(0))}, {Key: "1", Value: at("3")}, {Key: "1", Exists: at(true)},
				{Key: "1", Exists: at(false)}},
			Then: []api.Operation{{Get: at("")}, {Put: at("1"), Value: at(""), LivesWith: 3}},
			Else: []api.Operation{{Delete: at("3")}, {DeletePrefix: at("1"), Limit: 2}},
		},
	}, {Op: -1}}}
	b := asked.Append(nil)
	require.Equal(t, "0a000a65080110021a01332201342a01353003380740084809500a5a380a050a013110000a060a01311a01330a050a0131"+
		"20010a050a0131200012020a00120712050a013118031a031a01331a0722050a0131100262120a01311201321a01332004280532013638070a"+
		"0b10ffffffffffffffffff01", hex.EncodeToString(b))
	var read Requests
	require.NoError(t, read.Read(b))
	require.Equal(t, asked.Requests, read.Requests)

	told := Answers{Answers: []Answer{{
		Id: 1, Node: "2", Value: "3", Revision: 4, Index: 5, Term: 6, Repeated: true, Session: 8,
		Refusal: &Refusal{Status: 4,
			Error: api.Error{Type: "1", Message: "2", Definite: true, Leader: "5", LeaderURL: "6", Value: at("")}},
		Lease: true, Succeeded: true, More: true, Listing: 15,
		Results: []api.OperationResult{{Key: "1", Value: at("2"), Revision: 3, Deleted: 4, More: true}},
		Changes: []api.KeyChange{{Key: "1", Value: "2", Revision: 3, Deleted: true}},
	}}}
	b = told.Append(nil)
	require.Equal(t, "0a4808011201321a0133200428053006380140084a120a0131120132180120042a01353201363a0050015801620c0a0131"+
		"1201321803200428016a0a0a0131120132180320017001780f", hex.EncodeToString(b))
	var again Answers
	require.NoError(t, again.Read(b))
	require.Equal(t, told, again)
}
