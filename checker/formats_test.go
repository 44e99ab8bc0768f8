package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/record"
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
		want    record.Verdict
		checker string
	}{
		"empty too early": {queue("dequeue|nil|:type :fail :error :empty"), record.Violation, "queue"},
		"exhausted":       {queue("dequeue|nil|:type :fail :value :exhausted"), record.Violation, "queue"},
		"another error":   {queue("dequeue|nil|:type :fail :error :timeout"), record.Pass, ""},
		"empty":           {queue("dequeue|nil|"+ok+"2", "dequeue|nil|:type :fail :error :empty"), record.Pass, ""},
		"drain":           {queue("drain|nil|"+ok+"[2]", "drain|nil|"+ok+"[]"), record.Pass, ""},
		"drain loses":     {queue("drain|nil|" + ok + "[]"), record.Violation, "queue"},
		"drain times out": {queue("drain|nil|:type :info :value :timeout"), record.Inconclusive, "queue"},
		"drain logs its dequeues": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :fail :f :dequeue :value :exhausted}
			{:process 5 :type :ok :f :drain :value :exhausted}`, record.Violation, "queue"},
		"drain ends with a plain failure": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :fail :f :dequeue}
			{:process 5 :type :ok :f :drain :value :exhausted}`, record.Violation, "queue"},
		"drain repeats its invocation": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :dequeue :value 2} {:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :drain :value :exhausted}`, record.Pass, ""},
		"logged drain times out": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :invoke :f :dequeue} {:process 5 :type :ok :f :dequeue :value 2}
			{:process 5 :type :info :f :drain :value :timeout}`, record.Pass, ""},
		"enqueue during a logged drain": {queue() + `{:process 5 :type :invoke :f :drain}
			{:process 5 :type :ok :f :dequeue :value 2}
			{:process 6 :type :invoke :f :enqueue :value 3} {:process 6 :type :ok :f :enqueue :value 3}
			{:process 5 :type :ok :f :drain :value :exhausted}`, record.Pass, ""},
		"drain of a key": {jepsenHistory("enqueue|[7 1]|"+ok+"[7 1]", "drain|[7 nil]|"+ok+"[7 []]"), record.Violation, "queue"},

		"drain out of order":   {queue("enqueue|3|"+ok+"3", "drain|nil|"+ok+"[3 2]"), record.Violation, "queue"},
		"drain of a set":       {queue("enqueue|0|"+ok+"0", "drain|nil|"+ok+"#{0 2}"), record.Pass, ""},
		"drain of a set loses": {queue("enqueue|3|"+ok+"3", "drain|nil|"+ok+"#{3}"), record.Violation, "queue"},

		"decrements": {jepsenHistory("init|5|"+ok+"5", "decr|2|"+ok+"2", "decr|nil|:type :info", "read|nil|"+ok+"2"),
			record.Pass, ""},
		"lost decrement": {jepsenHistory("init|nil|"+ok+"nil", "decr|2|"+ok+"2", "read|nil|"+ok+"0"),
			record.Violation, "counter"},

		"counter":            {jepsenHistory("add|1|"+ok+"1", "add|1|:type :info", "read|nil|"+ok+"2"), record.Pass, ""},
		"counter loses":      {jepsenHistory("add|1|"+ok+"1", "add|1|"+ok+"1", "read|nil|"+ok+"1"), record.Violation, "counter"},
		"set":                {jepsenHistory("add|1|"+ok+"1", "final-read|nil|"+ok+"#{1}"), record.Pass, ""},
		"set never read":     {jepsenHistory("add|1|"+ok+"1", "read|nil|:type :fail"), record.Inconclusive, "set"},
		"set read too early": {jepsenHistory("read|nil|"+ok+"#{}", "add|1|"+ok+"1"), record.Inconclusive, "set"},
		"one set never read": {jepsenHistory("add|[1 1]|"+ok+"[1 1]", "add|[2 1]|"+ok+"[2 1]", "read|[1 nil]|"+ok+"[1 #{1}]"),
			record.Inconclusive, "set"},
		"queue never read":     {jepsenHistory("enqueue|1|" + ok + "1"), record.Inconclusive, "queue"},
		"register never read":  {jepsenHistory("write|1|"+ok+"1", "read|nil|:type :info"), record.Inconclusive, NameCoverage},
		"lists never read":     {jepsenHistory("txn|[[:append 1 1]]|" + ok + "[[:append 1 1]]"), record.Inconclusive, model.Transactions},
		"last register unread": {jepsenHistory("read|[1 nil]|"+ok+"[1 nil]", "write|[2 1]|"+ok+"[2 1]"), record.Pass, ""},

		"a word for a set": {jepsenHistory("read|nil|"+ok+":oops", "add|1|"+ok+"1", "read|nil|"+ok+"[1]"), record.Violation,
			NameResponses},
		"no ID": {jepsenHistory("generate|nil|" + ok + "nil"), record.Violation, NameResponses},
		"reported impossible": {jepsenHistory(`read|nil|:type :fail :error "impossible_response: no table"`,
			"read|nil|"+ok+"nil"), record.Violation, NameResponses},

		"pairs": {jepsenHistory("write|[2 7]|"+ok+"[2 7]", "cas|[[2 7] [3 1]]|"+ok+"[[2 7] [3 1]]", "read|nil|"+ok+"[3 1]"),
			record.Pass, ""},
		"stale pair": {jepsenHistory("write|[2 7]|"+ok+"[2 7]", "write|[3 1]|"+ok+"[3 1]", "read|nil|"+ok+"[2 7]"),
			record.Violation, NameLinearizability},
		"large tokens decrease": {jepsenHistory("acquire|nil|"+ok+"18446744073709551615", "acquire|nil|"+ok+"9223372036854775808"),
			record.Violation, "lock"},
		"large tokens increase": {jepsenHistory("acquire|nil|"+ok+"9", "acquire|nil|"+ok+"9223372036854775808"), record.Pass, ""},
	} {
		scan := func(yield func([]history.Event) error) error {
			return history.ScanEDN(strings.NewReader(c.history), yield)
		}
		report, err := CheckStream(t.Context(), scan, func() []string { return nil }, Options{})
		require.NoError(t, err, name)
		require.Equal(t, c.want, report.Verdict, "%s: %v", name, report.Reasons)
		if c.want != record.Pass {
			require.Equal(t, c.checker, report.Reasons[0].Checker, name)
		}
	}
}
