package register

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Linearize looks for a linearization of one object's operations that respects process order. The input of each step of
// the model is a history.Op, and the output is unused.
func Linearize(model porcupine.Model, ops []history.Op, timeout time.Duration) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(withProcessOrder(model, ops), operations(ops, history.Never), timeout)
}

// Until returns the history as it was known at a time: operations that had not completed have an unknown outcome.
func Until(ops []history.Op, end time.Duration) []history.Op { return until(ops, end) }

// Draw writes Porcupine's visualization of operations for which [Linearize] finds no linearization, with faults and
// leaders on the time axis. valid reports whether the model has worked so far. Draw returns the name of the file in
// options.Pages, or "" if no page was requested or it could not be produced, which does not affect the verdict.
func Draw(model porcupine.Model, valid func() bool, key string, ops []history.Op, evidence record.Evidence,
	options Options) string {
	if options.Pages == "" || len(ops) == 0 || len(ops) > mostDrawn {
		return ""
	}
	first := slices.MinFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	span := record.Span{From: first.Invoke, To: hist.LastEvent(ops) + time.Millisecond}
	model = withProcessOrder(model, ops)
	operations := operations(ops, span.To)
	for i, op := range ops {
		operations[i].Metadata = details(op)
	}
	result, info := porcupine.CheckOperationsVerbose(model, operations, min(drawTimeout, options.KeyTimeout))
	if !valid() || result != porcupine.Illegal {
		return ""
	}
	info.AddAnnotations(annotations(evidence, span))
	name := url.PathEscape(key) + ".html"
	if os.MkdirAll(options.Pages, 0o755) != nil || !writePage(model, info, ops, filepath.Join(options.Pages, name)) {
		return ""
	}
	return name
}

// writePage reports whether the page was written. Porcupine repeats the steps of the search, and panics if the model
// now rejects one, as it does once its budget is used up.
func writePage(model porcupine.Model, info porcupine.LinearizationInfo, ops []history.Op, path string) (written bool) {
	defer func() {
		if _ = recover(); !written {
			_ = os.Remove(path)
		}
	}()
	var page strings.Builder
	return porcupine.Visualize(model, info, &page) == nil &&
		os.WriteFile(path, []byte(nameLanes(page.String(), ops)), 0o644) == nil
}

// nameLanes labels the lanes of a page with the history's processes. Porcupine can only number them from 0.
func nameLanes(page string, ops []history.Op) string {
	processes := map[int]bool{}
	for _, op := range ops {
		processes[op.Process] = true
	}
	numbers, _ := json.Marshal(slices.Sorted(maps.Keys(processes))) // numbers always encode
	label := fmt.Sprintf("realClients ? 'process ' + %s[i] :", numbers)
	return strings.NewReplacer("realClients ? i.toString() :", label, "realClients ? i :", label).Replace(page)
}
