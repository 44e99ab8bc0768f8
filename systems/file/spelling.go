package file

import (
	"reflect"
	"strings"

	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/txn"
	"coup/cluster"
	"coup/internal/plaintext"
	"coup/workload"
)

// canonicalize replaces the names that a user typed by those that coup compares and stores. It leaves unknown names
// for validate to report.
func (d *description) canonicalize() {
	var levels []string
	for _, l := range txn.Levels() {
		levels = append(levels, l.Name)
	}
	d.Isolation = plaintext.Canonical(d.Isolation, levels...)
	d.Delivery = plaintext.Canonical(d.Delivery, model.ExactlyOnce, model.AtLeastOnce, model.AtMostOnce)
	d.Ordering = plaintext.Canonical(d.Ordering, model.FIFO, model.PerProducer, model.Unordered)
	d.FileSystem = plaintext.Canonical(d.FileSystem, cluster.Ext4, cluster.XFS)
	d.Stop.Signal = strings.ToUpper(strings.TrimSpace(d.Stop.Signal))
	canonicalizeWorkloads(d.Workloads)
	for name, m := range d.Maintenance {
		canonicalizeWorkloads(m.Workloads)
		m.On = canonicalTarget(m.On)
		d.Maintenance[name] = m
	}
	if t := d.SQL; t != nil {
		t.Protocol = plaintext.Canonical(t.Protocol, "postgresql", "mariadb", "mysql")
		t.Level = plaintext.Canonical(t.Level, "serializable", "repeatable read", "read committed")
	}
}

func canonicalTarget(on string) string {
	return plaintext.Canonical(on, "leader", "follower", "any", "all")
}

func canonicalizeWorkloads(typed []string) {
	var names []string
	for _, w := range workload.All() {
		names = append(names, w.Name())
	}
	for i, name := range typed {
		typed[i] = plaintext.Canonical(name, names...)
	}
}

// sameValue reports whether two values of a key mean the same, however a guarantee or a duration is spelled.
func sameValue(key string, a, b any) bool {
	meaning := func(value any) any {
		text, _ := value.(string)
		if g, err := guarantee.Parse(text); key == "consistency" && err == nil {
			return g
		}
		if d, err := plaintext.ParseDuration(text); err == nil {
			return d
		}
		return value
	}
	return reflect.DeepEqual(meaning(a), meaning(b))
}
