package checker

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// jepsensBank returns a history in the format of Jepsen's bank test, as EDN or JSON lines. There are eight accounts,
// and the first holds 100. If bug is set, one read in a hundred returns a wrong result of that kind.
func jepsensBank(random *rand.Rand, json bool, bug string) string {
	var b strings.Builder
	index, now := 0, 0
	write := func(process int, kind, f, value string) {
		now += random.IntN(1000)
		line := fmt.Sprintf("{:type :%s, :f :%s, :process %d, :time %d, :index %d, :value %s}", kind, f, process, now,
			index, value)
		if json {
			value = strings.NewReplacer(":from", `"from":`, ":to", `"to":`, ":amount", `"amount":`, "nil", "null").Replace(value)
			line = fmt.Sprintf(`{"type":"%s","f":"%s","process":%d,"time":%d,"index":%d,"value":%s}`, kind, f, process, now,
				index, value)
		}
		b.WriteString(line + "\n")
		index++
	}
	held := [8]int{100}
	under := make(map[int]func())
	for range 2000 {
		process := random.IntN(5)
		if end := under[process]; end != nil {
			end()
			delete(under, process)
			continue
		}
		if random.IntN(2) == 0 {
			write(process, "invoke", "read", "nil")
			under[process] = func() {
				found := held
				if wrong := random.IntN(100) == 0; wrong && bug == "torn" {
					found[3]++
				} else if wrong && bug == "forgets" {
					found[3]--
					found[4]++
				}
				var entries []string
				for account, n := range found {
					name := fmt.Sprint(account, " ")
					if json {
						name = fmt.Sprintf("%q:", fmt.Sprint(account))
					}
					entries = append(entries, name+fmt.Sprint(n))
				}
				write(process, "ok", "read", "{"+strings.Join(entries, ", ")+"}")
			}
			continue
		}
		from, to, amount := random.IntN(8), random.IntN(8), 1+random.IntN(5)
		value := fmt.Sprintf("{:from %d, :to %d, :amount %d}", from, to, amount)
		write(process, "invoke", "transfer", value)
		under[process] = func() {
			kind := "fail"
			if held[from] >= amount {
				kind = "ok"
				held[from] -= amount
				held[to] += amount
			}
			write(process, kind, "transfer", value)
		}
	}
	return b.String()
}

// Catches a bank with unspecified initial balances that is rejected or skipped for that reason, and one that passes
// although its reads contradict each other.
func TestJepsensBank(t *testing.T) {
	for _, json := range []bool{false, true} {
		for bug, reported := range map[string]string{
			"":        "",
			"torn":    "found a total of 101 at",
			"forgets": "in 4 at",
		} {
			t.Run(fmt.Sprint(json, bug), func(t *testing.T) {
				text := jepsensBank(rand.New(rand.NewPCG(1, 2)), json, bug)
				var events []history.Event
				err := history.ScanEDN(strings.NewReader(text), func(more []history.Event) error {
					events = append(events, more...)
					return nil
				})
				if json {
					events, _, err = history.Decode(strings.NewReader(text))
				}
				require.NoError(t, err)
				ops, err := history.Ops(events)
				require.NoError(t, err)
				report := CheckHistory(t.Context(), ops, nil, Options{})
				require.Equal(t, reported == "", report.Verdict == record.Pass, report.Reasons)
				if reported != "" {
					require.Contains(t, fmt.Sprint(report.Reasons), reported)
				}
				report = CheckHistory(t.Context(), ops, nil, Options{Initial: history.Int(0)})
				require.Contains(t, fmt.Sprint(report.Reasons), "the total must be 0")
			})
		}
	}
}
