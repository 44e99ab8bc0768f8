package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// jepsenHistory returns a sequential EDN history. Each step is "f argument completion", separated by "|".
func jepsenHistory(steps ...string) string {
	var text strings.Builder
	for i, step := range steps {
		parts := strings.Split(step, "|")
		fmt.Fprintf(&text, "{:process %d :type :invoke :f :%s :value %s}\n{:process %[1]d :f :%[2]s %[4]s}\n", i, parts[0],
			parts[1], parts[2])
	}
	return text.String()
}

// The histories follow the forms that Jepsen's queue, counter and set tests record.
func TestJepsenHistories(t *testing.T) {
	const ok = ":type :ok :value "
	queue := func(steps ...string) string {
		return jepsenHistory(append([]string{"enqueue|1|" + ok + "1", "enqueue|2|" + ok + "2", "dequeue|nil|" + ok + "1"},
			steps...)...)
	}
	for name, c := range map[string]struct {
		history string
		want    Verdict
		checker string
	}{
		"empty too early": {queue("dequeue|nil|:type :fail :error :empty"), Violation, "queue"},
		"exhausted":       {queue("dequeue|nil|:type :fail :value :exhausted"), Violation, "queue"},
		"another error":   {queue("dequeue|nil|:type :fail :error :timeout"), Pass, ""},
		"empty":           {queue("dequeue|nil|"+ok+"2", "dequeue|nil|:type :fail :error :empty"), Pass, ""},
		"drain":           {queue("drain|nil|"+ok+"[2]", "drain|nil|"+ok+"[]"), Pass, ""},
		"drain loses":     {queue("drain|nil|" + ok + "[]"), Violation, "queue"},
		"drain times out": {queue("drain|nil|:type :info :value :timeout"), Inconclusive, "queue"},
		"drain logs its dequeues": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :fail :f :dequeue :value :exhausted}
			{:process 5 :type :ok :f :drain :value :exhausted}`, Violation, "queue"},
		"drain ends with a plain failure": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :fail :f :dequeue}
			{:process 5 :type :ok :f :drain :value :exhausted}`, Violation, "queue"},
		"drain repeats its invocation": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :dequeue :value 2} {:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :drain :value :exhausted}`, Pass, ""},
		"logged drain times out": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :ok :f :dequeue :value 2}
			{:process 5 :type :info :f :drain :value :timeout}`, Pass, ""},
		"enqueue during a logged drain": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :dequeue :value 2}
			{:process 6 :type :invoke :f :enqueue :value 3} {:process 6 :type :ok :f :enqueue :value 3}
			{:process 5 :type :ok :f :drain :value :exhausted}`, Pass, ""},
		"drain of a key": {jepsenHistory("enqueue|[7 1]|"+ok+"[7 1]", "drain|[7 nil]|"+ok+"[7 []]"), Violation, "queue"},

		"drain out of order":   {queue("enqueue|3|"+ok+"3", "drain|nil|"+ok+"[3 2]"), Violation, "queue"},
		"drain of a set":       {queue("enqueue|0|"+ok+"0", "drain|nil|"+ok+"#{0 2}"), Pass, ""},
		"drain of a set loses": {queue("enqueue|3|"+ok+"3", "drain|nil|"+ok+"#{3}"), Violation, "queue"},

		"decrements": {jepsenHistory("init|5|"+ok+"5", "decr|2|"+ok+"2", "decr|nil|:type :info", "read|nil|"+ok+"2"),
			Pass, ""},
		"lost decrement": {jepsenHistory("init|nil|"+ok+"nil", "decr|2|"+ok+"2", "read|nil|"+ok+"0"),
			Violation, "counter"},

		"counter":            {jepsenHistory("add|1|"+ok+"1", "add|1|:type :info", "read|nil|"+ok+"2"), Pass, ""},
		"counter loses":      {jepsenHistory("add|1|"+ok+"1", "add|1|"+ok+"1", "read|nil|"+ok+"1"), Violation, "counter"},
		"set":                {jepsenHistory("add|1|"+ok+"1", "final-read|nil|"+ok+"#{1}"), Pass, ""},
		"set never read":     {jepsenHistory("add|1|"+ok+"1", "read|nil|:type :fail"), Inconclusive, "set"},
		"set read too early": {jepsenHistory("read|nil|"+ok+"#{}", "add|1|"+ok+"1"), Inconclusive, "set"},
		"one set never read": {jepsenHistory("add|[1 1]|"+ok+"[1 1]", "add|[2 1]|"+ok+"[2 1]", "read|[1 nil]|"+ok+"[1 #{1}]"),
			Inconclusive, "set"},
		"queue never read":     {jepsenHistory("enqueue|1|" + ok + "1"), Inconclusive, "queue"},
		"register never read":  {jepsenHistory("write|1|"+ok+"1", "read|nil|:type :info"), Inconclusive, NameCoverage},
		"lists never read":     {jepsenHistory("txn|[[:append 1 1]]|" + ok + "[[:append 1 1]]"), Inconclusive, Transactions},
		"last register unread": {jepsenHistory("read|[1 nil]|"+ok+"[1 nil]", "write|[2 1]|"+ok+"[2 1]"), Pass, ""},

		"a word for a set": {jepsenHistory("read|nil|"+ok+":oops", "add|1|"+ok+"1", "read|nil|"+ok+"[1]"), Violation,
			NameResponses},
		"no ID": {jepsenHistory("generate|nil|" + ok + "nil"), Violation, NameResponses},
		"reported impossible": {jepsenHistory(`read|nil|:type :fail :error "impossible_response: no table"`,
			"read|nil|"+ok+"nil"), Violation, NameResponses},

		"pairs": {jepsenHistory("write|[2 7]|"+ok+"[2 7]", "cas|[[2 7] [3 1]]|"+ok+"[[2 7] [3 1]]", "read|nil|"+ok+"[3 1]"),
			Pass, ""},
		"stale pair": {jepsenHistory("write|[2 7]|"+ok+"[2 7]", "write|[3 1]|"+ok+"[3 1]", "read|nil|"+ok+"[2 7]"),
			Violation, NameLinearizability},
		"large tokens decrease": {jepsenHistory("acquire|nil|"+ok+"18446744073709551615", "acquire|nil|"+ok+"9223372036854775808"),
			Violation, "lock"},
		"large tokens increase": {jepsenHistory("acquire|nil|"+ok+"9", "acquire|nil|"+ok+"9223372036854775808"), Pass, ""},
	} {
		scan := func(yield func([]history.Event) error) error {
			return history.ScanEDN(strings.NewReader(c.history), yield)
		}
		report, err := CheckStream(t.Context(), scan, func() []string { return nil }, Options{})
		require.NoError(t, err, name)
		require.Equal(t, c.want, report.Verdict, "%s: %v", name, report.Reasons)
		if c.want != Pass {
			require.Equal(t, c.checker, report.Reasons[0].Checker, name)
		}
	}
}
