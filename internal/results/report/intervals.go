package report

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

const (
	// mostIntervals is the maximum number of operations that the HTML report embeds for its zoomed-in view. For longer
	// runs it embeds only the operations near a finding.
	mostIntervals = 150_000
	// besideMoment is how far from a finding an operation may start to count as near it.
	besideMoment = 5 * time.Second
	// longestValue is the maximum number of bytes of a value or key that the report embeds.
	longestValue = 40
)

// intervals holds operations in columnar form, which compresses well. Times are in microseconds.
type intervals struct {
	Names   []string `json:"names"` // operation types, keys and nodes; other columns index into it
	Begun   []int64  `json:"begun"` // relative to the previous operation's start
	Took    []int64  `json:"took"`  // -1 if there was no response
	Client  []int    `json:"client"`
	F       []int    `json:"f"`
	Key     []int    `json:"key"`
	Node    []int    `json:"node"`
	Outcome []int    `json:"outcome"` // 0 ok, 1 fail, 2 info
	Value   []string `json:"value"`
}

// packed encodes the operations for the report's script, as gzipped JSON in base64. It returns "" if there are none.
func packed(ops []history.Op, report checker.Report) string {
	if len(ops) > mostIntervals {
		ops = around(ops, report.Reasons)
	}
	if len(ops) == 0 {
		return ""
	}
	var all intervals
	known := map[string]int{}
	named := func(name string) int {
		name = beginning(name)
		i, seen := known[name]
		if !seen {
			i = len(all.Names)
			known[name], all.Names = i, append(all.Names, name)
		}
		return i
	}
	last := int64(0)
	for _, op := range ops {
		begun, took, value := op.Invoke.Microseconds(), int64(-1), cmp.Or(op.In, op.Out)
		if op.Return != history.Never {
			took = (op.Return - op.Invoke).Microseconds()
		}
		text, err := json.Marshal(value)
		if err != nil || value == nil {
			text = nil
		}
		all.Begun, all.Took, all.Client = append(all.Begun, begun-last), append(all.Took, took),
			append(all.Client, op.Process)
		all.F, all.Key, all.Node = append(all.F, named(op.F.String())), append(all.Key, named(op.Key)),
			append(all.Node, named(op.Node))
		all.Outcome = append(all.Outcome, how(op))
		all.Value = append(all.Value, beginning(string(text)))
		last = begun
	}
	return pack(all)
}

// pack encodes data for the report's script.
func pack(all any) string {
	var out bytes.Buffer
	into := base64.NewEncoder(base64.RawURLEncoding, &out)
	press := gzip.NewWriter(into)
	if json.NewEncoder(press).Encode(all) != nil || press.Close() != nil || into.Close() != nil {
		return "" // the report works without them
	}
	return out.String()
}

// around returns the operations near the times of the findings.
func around(ops []history.Op, reasons []record.Reason) (some []history.Op) {
	for _, op := range ops {
		for _, r := range reasons {
			if r.At > 0 && (op.Invoke-r.At).Abs() <= besideMoment && len(some) < mostIntervals {
				some = append(some, op)
				break
			}
		}
	}
	return some
}

func beginning(text string) string {
	if len(text) <= longestValue {
		return format.Visible(text)
	}
	cut := longestValue
	for cut > 0 && text[cut]&0xc0 == 0x80 { // within a rune
		cut--
	}
	return format.Visible(text[:cut]) + "…"
}
