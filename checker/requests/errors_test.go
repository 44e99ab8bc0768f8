package requests

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestInternalErrorsAreRecognized(t *testing.T) {
	for _, text := range []string{"no relation (XX000)", "InternalError_: cache lookup failed", "Unknown error (1105)",
		"Error 1815 (HY000): no", "HTTP status 500: no", "HTTP Error 500: no", "500 Internal Server Error",
		"HTTP/1.1 500", "rpc error: code = Internal desc = no", "StatusCode.INTERNAL", "internal_error: no",
		"StatusCode: 500, RequestID: a", "status_code=500", `{"status":500}`, "'HTTPStatusCode': 500",
		"500, message='no'", "status: Internal, message: no", `Status(StatusCode="Internal")`, "code = DataLoss",
		"grpc-status: 13"} {
		require.True(t, IsInternal(text), text)
	}
	for _, text := range []string{"", "timeout after 500 ms", "dial tcp db.internal:500: refused",
		"waits for transaction 1105; (40P01)", "code 5001", "coup/internal/errors.go", "cannot decode 500 bytes",
		"HTTP status 503: k500", "status: Unavailable", "grpc-status: 14", "cannot encode internal key"} {
		require.False(t, IsInternal(text), text)
	}
}

func TestAResultMustFitItsOperation(t *testing.T) {
	for _, c := range []struct {
		f       history.F
		text    string
		refused bool
	}{
		{history.Read, "compacted segment missing: HTTP 500", true},
		{history.ReadAt, history.ErrorCompacted, false},
		{history.Watch, history.ErrorCompacted, false},
		{history.Write, history.ErrorFuture, true},
		{history.Write, history.ErrorMismatch, true},
		{history.CAS, history.ErrorMismatch, false},
		{history.Txn, history.ErrorMismatch, false},
		{history.Txn, history.ErrorMismatch + ": HTTP 500", true},
	} {
		require.Equal(t, c.refused, Refused(&history.Op{F: c.f, Outcome: history.Fail, Error: c.text}), c)
	}
}

func TestDamageAndCrashedHandlersAreInternalErrors(t *testing.T) {
	for _, text := range []string{"Corruption: bad block", "crc32 mismatch", "invalid page checksum",
		"CorruptRecordException", "panic: send on closed channel", "java.lang.NullPointerException",
		"thread 'worker' panicked", "IndexError: pop from empty list", "index out of range", "KeyError: 'k1'",
		"TypeError: Cannot read properties of undefined (reading 'value')", "'NoneType' object is not subscriptable",
		"NoMethodError: undefined method", "assignment to entry in nil map"} {
		require.True(t, IsInternal(text), text)
	}
	for _, text := range []string{"cas_mismatch", "revision out of range", "NotLeaderException", "client_panic: x",
		"TypeError: fetch failed", "KeyError { locked: true }", "DuplicateKeyError: 11000"} {
		require.False(t, IsInternal(text), text)
	}
}
