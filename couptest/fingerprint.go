package couptest

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"coup/cluster"
)

// A fingerprint holds the parts of a plan that can be compared between two processes, by name. The variables that a
// function has captured cannot be compared, so different plans may have the same fingerprint.
type fingerprint map[string]string

// fingerprint omits Seed and Results, which often differ between two executions and do not change what is tested.
func (p Plan) fingerprint() fingerprint {
	f := fingerprint{}
	for field, value := range reflect.ValueOf(p).Fields() {
		plain := value.CanInt() || value.CanFloat() || value.Kind() == reflect.String || value.Kind() == reflect.Bool
		if plain && field.Name != "Results" { // Seed is unsigned
			f[field.Name] = fmt.Sprint(value)
		}
	}
	if p.System != nil {
		f["System"] = fmt.Sprintf("%s (%T)", p.System.Name(), p.System)
		f.addCommand(p.System)
	}
	if s, ok := p.System.(*Server); ok {
		f["Path"], f["Source"] = s.Path, s.Source.Name+"@"+s.Source.Version
		for field, value := range reflect.ValueOf(s).Elem().Fields() {
			if value.Kind() == reflect.Func {
				f["function "+field.Name] = runtime.FuncForPC(value.Pointer()).Name() // empty for nil
			}
		}
	}
	// Each execution has its own temporary directories, such as those of t.TempDir.
	temporary := regexp.MustCompile(regexp.QuoteMeta(os.TempDir()) + `/?[^/\s]*\d[^/\s]*(/\d{3}\b)?`)
	for name, value := range f {
		f[name] = temporary.ReplaceAllString(value, "TEMP")
	}
	return f
}

// addCommand adds the command with which the system would start a node. If the system cannot tell outside a run, it
// adds nothing.
func (f fingerprint) addCommand(s cluster.Software) {
	defer func() { _ = recover() }()
	dir, err := os.MkdirTemp("", "coup-plan-") // in case the system writes a configuration file
	if err != nil {
		return
	}
	defer os.RemoveAll(dir)
	self := cluster.Member{ID: "n1", Address: "127.0.0.1"}
	process, err := s.Process(cluster.Launch{Member: self, Begins: cluster.Bootstrap, Peers: []cluster.Member{self},
		Data: dir, Kept: dir, Nodes: 1, Software: s})
	if err != nil {
		return
	}
	f["program"], f["number of arguments"] = process.Program, fmt.Sprint(len(process.Arguments))
	added := slices.DeleteFunc(slices.Sorted(slices.Values(process.Environment)),
		func(entry string) bool { return slices.Contains(os.Environ(), entry) }) // a child has other variables
	f["environment"] = strings.Join(added, " ")
	for i, argument := range process.Arguments {
		f[fmt.Sprint("argument ", i+1)] = argument
	}
}

// matches reports whether other has every part of f.
func (f fingerprint) matches(other fingerprint) bool { return len(f.differences(other)) == 0 }

// differences describes each part of f that other lacks.
func (f fingerprint) differences(other fingerprint) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if other[name] != f[name] {
			all = append(all, fmt.Sprintf("%s was %q instead of %q", name, other[name], f[name]))
		}
	}
	return all
}
