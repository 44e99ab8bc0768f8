package txn

import (
	"cmp"
	"slices"
	"strings"
)

// A scan reads all keys with a given prefix. It therefore also observes that every other key with that prefix is
// absent, and so did not see that key's writers. A cycle that depends on such an absence is a phantom.

// A scan is a prefix scan in an acknowledged transaction.
type scan struct {
	txn   int32
	at    int32   // index in History.ops of the first operation after it
	text  string  // the prefix, as JSON without the closing quotation mark
	found []int32 // the keys that it returned
}

// scan adds a scan and its results to the last transaction.
func (h *History) scan(m microOp, outcome outcome) {
	if outcome != acknowledged {
		return
	}
	s := scan{txn: int32(len(h.txns) - 1), text: strings.Clone(strings.TrimSuffix(m.key, `"`))}
	for rest := strings.TrimSuffix(strings.TrimPrefix(m.value, "["), "]"); m.value != "null" && len(rest) > 0; {
		var item string
		item, rest = next(rest)
		key, value := next(strings.TrimSuffix(strings.TrimPrefix(item, "["), "]"))
		h.addMicroOp(microOp{kind: reads, key: key, value: value}, outcome)
		s.found = append(s.found, h.keyNames.number(key))
	}
	s.at = int32(len(h.ops))
	h.scans = append(h.scans, s)
}

// addMissed adds a read of an absent value for each key that matches a scan's prefix but that the scan did not return.
func (h *History) addMissed() {
	if len(h.scans) == 0 {
		return
	}
	keys := make([]int32, len(h.keys))
	for i := range keys {
		keys[i] = int32(i)
	}
	slices.SortFunc(keys, func(a, b int32) int { return cmp.Compare(h.keys[a].name, h.keys[b].name) })
	var all []operation
	left := h.scans
	for id := range h.txns {
		ops, at := h.of(int32(id)), h.txns[id].first
		h.txns[id].first = int32(len(all))
		for i := 0; i <= len(ops); i++ {
			for ; len(left) > 0 && left[0].txn == int32(id) && left[0].at == at+int32(i); left = left[1:] {
				s := left[0]
				from, _ := slices.BinarySearchFunc(keys, s.text, func(key int32, text string) int {
					return cmp.Compare(h.keys[key].name, text)
				})
				for _, key := range keys[from:] {
					if !strings.HasPrefix(h.keys[key].name, s.text) {
						break
					}
					if !slices.Contains(s.found, key) {
						all = append(all, operation{what: uint32(scans)<<30 | uint32(key)})
					}
				}
			}
			if i < len(ops) {
				all = append(all, ops[i])
			}
		}
	}
	h.ops = all
}
