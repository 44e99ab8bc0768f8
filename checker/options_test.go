package checker

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/register"
	"coup/history"
)

// Catches an option that does not reach the subpackage that uses it.
func TestOptionsReachEachPackage(t *testing.T) {
	all := Options{
		Workers: 1, KeyTimeout: 2, Timeout: 3, MaxMemory: 4, Pages: "pages", Search: true, SkipCrossCheck: true,
		Model: "set", Initial: history.Int(5), Operations: []history.F{history.Add}, MaxGap: time.Hour, Failover: 6,
		Restart: 7, MinOps: 8, MinBefore: 9, Members: []string{"n1"}, Lease: &register.LeaseBound{Drift: 10}, Troubled: true,
		Simulated: true, SelfContained: true,
		Continued: true, ExpectedErrors: []string{"busy"},
		Servers: map[history.F][]string{history.Read: {"n1"}}, Start: 11,
	}
	for _, part := range []any{all.forRegister(), all.forProgress(), all.forRaftState()} {
		for i, got := 0, reflect.ValueOf(part); i < got.NumField(); i++ {
			name := got.Type().Field(i).Name
			require.NotZero(t, got.Field(i).Interface(), "%T.%s", part, name)
			require.Equal(t, reflect.ValueOf(all).FieldByName(name).Interface(), got.Field(i).Interface(), name)
		}
	}
}
