package history

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an operation that is checked as an addition although it may mean something else.
func TestAmbiguousCounterOperationsAreRefused(t *testing.T) {
	const (
		begin  = "{:process 0 :type :invoke :f :init :value 5}"
		finish = "{:process 0 :type :ok :f :init :value 5}"
		set    = "{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value #{1}}"
		add    = "{:process 1 :type :invoke :f :add :value 1} {:process 1 :type :ok :f :add :value 1}"
	)
	for text, want := range map[string]string{
		add + begin + finish:                                             "must complete before",
		begin + add + finish:                                             "must complete before",
		begin + "{:process 0 :type :info :f :init}" + add:                "must complete before",
		begin + finish + "{:process 1 :type :invoke :f :write :value 1}": "only for counters",
		begin + finish + add + set:                                       "only for counters",
		"{:process 0 :type :invoke :f :decr :value -1}":                  "cannot take",
	} {
		_, err := decodeEDN(strings.NewReader(text))
		require.ErrorContains(t, err, want, text)
	}
}
