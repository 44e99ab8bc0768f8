package raftnode

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/raftnode/bus"
	"coup/raftnode/failpoint"
	"coup/raftnode/faultfs"
)

// populate gives every field a distinct value.
func populate(v reflect.Value, next *int) {
	*next++
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		populate(v.Elem(), next)
	case reflect.Struct:
		for _, field := range v.Fields() {
			populate(field, next)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0), next)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		populate(key, next)
		populate(value, next)
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString(string(rune('a' + *next%26)))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(float64(*next))
	default:
		v.Set(reflect.ValueOf(*next).Convert(v.Type()))
	}
}

// Catches a field of a node's failpoints that the suite does not know, or that the suite sends and the node ignores.
func TestTheSuiteReadsAndSetsFailpoints(t *testing.T) {
	for _, pair := range [][2]any{
		{failpoint.Report{}, cluster.Failpoints{}}, {failpoint.Point{}, cluster.Point{}},
		{failpoint.ClockFaults{}, cluster.ClockFaults{}}, {faultfs.Faults{}, cluster.DiskFaults{}},
		{bus.Faults{}, cluster.MessageFaults{}},
	} {
		node, suite := reflect.New(reflect.TypeOf(pair[0])), reflect.New(reflect.TypeOf(pair[1]))
		populate(node.Elem(), new(int))
		sent, err := json.Marshal(node.Interface())
		require.NoError(t, err)
		strict := json.NewDecoder(bytes.NewReader(sent))
		strict.DisallowUnknownFields()
		require.NoError(t, strict.Decode(suite.Interface()))
		back, err := json.Marshal(suite.Interface())
		require.NoError(t, err)
		require.JSONEq(t, string(sent), string(back))
	}
}
