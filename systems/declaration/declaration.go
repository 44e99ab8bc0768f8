// Package declaration knows which workloads a declared guarantee applies to, so that files and flags can warn about
// one that has no effect.
package declaration

import (
	"cmp"
	"slices"

	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/history"
	"coup/workload"
)

// Applies reports whether a workload is checked against a key, which is isolation, consistency, delivery or ordering.
func Applies(key, workloadName string) bool {
	w, err := workload.Find(cmp.Or(workloadName, workload.Default))
	if err != nil {
		return false
	}
	switch key {
	case "isolation":
		return slices.Contains(model.Does(w.Model()), history.Txn)
	case "consistency":
		return guarantee.AppliesTo(w.Model())
	}
	return slices.Contains(model.Does(w.Model()), history.Dequeue)
}
